package doctor

import (
	"fmt"
	"strings"

	"leat/api"
)

// damageOf returns the damage of all shards of the node that sent the answer.
func damageOf(seen *api.ClusterState) (all api.ShardDamage) {
	for i := range seen.Shards {
		if d := seen.Shards[i].ShardDamage; d != nil {
			all.Repaired += d.Repaired
			all.Damaged = append(all.Damaged, d.Damaged...)
		}
	}
	return all
}

// checkRecords reports nodes whose files are damaged or have been repaired.
func checkRecords(names []string, visits []visit) (found []Finding) {
	for i := range visits {
		damage := &visits[i].damage
		if len(damage.Damaged) > 0 {
			var files []string
			for _, d := range damage.Damaged {
				files = append(files, d.File)
			}
			found = append(found, Finding{"records", StatusFail,
				fmt.Sprintf("%s has damaged records that no other node has replaced yet, in %s", names[i], strings.Join(files, ", ")),
				"start all nodes; without others, restore a backup, or delete the records; and check the disk"})
		}
		if damage.Repaired > 0 {
			found = append(found, Finding{"records", statusWarn,
				fmt.Sprintf("%s has repaired %d damaged places in its files since its start", names[i], damage.Repaired),
				"check its disk and memory"})
		}
	}
	return found
}
