package doctor

import (
	"fmt"
	"time"
)

// backupSlack is how long a backup may take, besides one more interval, before it counts as overdue.
const backupSlack = time.Hour

// checkBackups reports the nodes whose scheduled backups fail or are overdue, or else the age of the newest backup.
// names has a name for each visit.
func checkBackups(names []string, visits []visit) (found []Finding) {
	var fine []Finding
	for i := range visits {
		b := visits[i].backups
		if b == nil {
			continue
		}
		age, newest := time.Duration(0), "no backup is known"
		if b.AgeMs != nil {
			age = time.Duration(*b.AgeMs) * time.Millisecond
			newest = fmt.Sprintf("the newest backup is %s old", age.Round(time.Second))
		}
		switch every := time.Duration(b.EveryMs) * time.Millisecond; {
		case b.Error != "":
			found = append(found, Finding{"backups", statusWarn,
				fmt.Sprintf("the scheduled backups of %s fail, and %s: %s", names[i], newest, b.Error),
				"make sure that the node can list, write and delete files in its --backup-to; it tries again within a minute"})
		case age > 2*every+backupSlack:
			found = append(found, Finding{"backups", statusWarn,
				fmt.Sprintf("%s makes a backup every %s, but %s", names[i], every, newest),
				"wait if the node has just started; otherwise check the speed of the store in --backup-to, and the log"})
		case b.AgeMs != nil:
			fine = []Finding{healthy("backups", "%s", newest)}
		case fine == nil:
			fine = []Finding{healthy("backups", "the first scheduled backup is not complete yet")}
		}
	}
	if found == nil {
		return fine
	}
	return found
}
