package doctor

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"leat/api"
	"leat/client"
	"leat/cmd/server"
	"leat/internal/lists"
	"leat/internal/usertext"
)

const (
	// visitTimeout bounds the requests to one node.
	visitTimeout = 3 * time.Second
	// farBehind is how many entries a replica may lag before that is reported; such a replica is
	// not made the leader.
	farBehind = 1000
	// fewestReplicas is how many nodes keep a data shard at least.
	fewestReplicas = 3
	// wrongClock is how much a clock may differ; a Date header has whole seconds.
	wrongClock = 2 * time.Second
)

// visit has the answers of one node.
type visit struct {
	err     error             // the node does not answer
	unready string            // reason why it is not ready, "" = ready
	ahead   time.Duration     // how far its clock is ahead of this machine's
	version string            // "" = not known
	damage  api.ShardDamage   // of all its shards
	backups *api.BackupState  // nil if it makes none
	memory  *api.MemoryState  // nil if it is unknown
	seen    *api.ClusterState // nil if it has not answered that
	expires time.Time         // expiry of its HTTPS certificate, zero for none
}

// checkCluster checks the cluster as the node reports it, or, if the node does not answer, as another member named in
// the settings does. Then it checks every member. For a lone node it checks its records, backups, memory and disk.
func (d *Doctor) checkCluster(ctx context.Context) []Finding {
	seen, err := d.seenBy(ctx)
	if err != nil {
		if d.Settings.Own() == nil && (!d.Named || notThere(err)) {
			return nil
		}
		return []Finding{{"cluster", statusWarn, fmt.Sprintf("how the cluster is cannot be seen: %v", err),
			"give a token with the scope admin with --token, or name a member that runs with --server"}}
	}
	if len(seen.Nodes) < 2 {
		names, visits := []string{"this node"}, []visit{{damage: damageOf(&seen), backups: seen.Backups, memory: seen.Memory}}
		found := slices.Concat(checkTransactionRanges(seen.Shards), checkRecords(names, visits), checkBackups(names, visits))
		found = append(found, checkMemory(names, visits)...)
		own := []visit{{seen: &seen}}
		found = slices.Concat(found, checkTier(names, own), checkLogTime(names, own))
		for _, n := range seen.Nodes {
			if n.DiskState != nil && n.Full {
				found = append(found, fullDisk("space", d.url(), n.DiskState))
			}
		}
		return found
	}
	visits := d.visitAll(ctx, seen.Nodes)
	if better := betterView(&seen, visits); better != nil {
		seen, visits = *better, d.visitAll(ctx, better.Nodes)
	}
	var found []Finding
	var names []string
	for i := range seen.Nodes {
		names = append(names, "node "+seen.Nodes[i].ID)
		found = append(found, d.checkMember(&seen.Nodes[i], &visits[i], seen.NodeID))
	}
	found = append(found, checkQuorum(seen, visits), d.checkIdentity(seen))
	found = append(found, checkLinks(seen.BrokenLinks)...)
	found = append(found, checkShards(seen)...)
	found = append(found, checkTransactionRanges(seen.Shards)...)
	found = append(found, checkRecords(names, visits)...)
	found = append(found, checkBackups(names, visits)...)
	found = append(found, checkTier(names, visits)...)
	found = append(found, checkMemory(names, visits)...)
	found = append(found, checkVersions(seen, visits), checkClusterVersion(seen), checkClocks(seen, visits))
	found = append(found, checkLogTime(names, visits)...)
	found = append(found, checkCertificates(seen, visits, d.machine.now())...)
	return slices.DeleteFunc(found, func(f Finding) bool { return f.Check == "" })
}

func fullDisk(check, place string, disk *api.DiskState) Finding {
	return Finding{check, StatusFail, fmt.Sprintf("%s: its disk is full (%d MiB left)", place, disk.Free>>20),
		"delete records, enlarge the disk, add a node, or move old records to an object store with --tier-to: " +
			`docs/operations/capacity.md, "Disk and retention"`}
}

// seenBy requests the state of the cluster from the node, or else from the other members in turn.
func (d *Doctor) seenBy(ctx context.Context) (seen api.ClusterState, err error) {
	servers := []string{d.url()}
	if !d.Named {
		for _, m := range d.Settings.Members {
			if m.ID != d.Settings.NodeID {
				servers = append(servers, d.Settings.TLS.Scheme()+
					net.JoinHostPort(m.Host, strconv.Itoa(cmp.Or(m.HTTPPort, m.RaftPort+1))))
			}
		}
		if d.Settings.Invitation != nil {
			for _, s := range d.Settings.Invitation.Members {
				if s.URL != "" && s.ID != d.Settings.NodeID {
					servers = append(servers, s.URL)
				}
			}
		}
	}
	var first error
	for _, server := range servers {
		if seen, err = d.askCluster(ctx, server); err == nil {
			return seen, nil
		}
		if first == nil {
			first = err
		}
	}
	return seen, first
}

// dial makes the client of a member.
func (d *Doctor) dial(server string) (*client.Client, error) {
	if server == d.url() {
		return d.Client, nil
	}
	o := d.Members
	o.Servers = []string{server}
	return client.New(o)
}

func (d *Doctor) askCluster(ctx context.Context, server string) (seen api.ClusterState, err error) {
	c, err := d.dial(server)
	if err != nil {
		return seen, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, visitTimeout)
	defer cancel()
	body, err := get(ctx, c, "/cluster")
	if err != nil {
		return seen, err
	}
	err = json.Unmarshal(body, &seen)
	for i := range seen.Nodes {
		if seen.Nodes[i].MemberState == nil { // a lone node
			seen.Nodes[i].MemberState = &api.MemberState{}
		}
	}
	return seen, err
}

// visitAll asks all members at the same time.
func (d *Doctor) visitAll(ctx context.Context, nodes []api.NodeState) []visit {
	visits := make([]visit, len(nodes))
	var asking sync.WaitGroup
	for i := range nodes {
		asking.Go(func() { d.visit(ctx, &nodes[i], &visits[i]) })
	}
	asking.Wait()
	return visits
}

func (d *Doctor) visit(ctx context.Context, n *api.NodeState, v *visit) {
	if n.URL == nil {
		v.err = fmt.Errorf("its address for clients is not known")
		return
	}
	c, err := d.dial(*n.URL)
	if err != nil {
		v.err = err
		return
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, visitTimeout)
	defer cancel()
	asked := d.machine.now()
	date, expires, err := health(ctx, c)
	if err != nil {
		v.err = err
		return
	}
	v.expires = expires
	if !date.IsZero() {
		// A Date header has whole seconds: assume the middle of the second.
		v.ahead = date.Add(time.Second / 2).Sub(asked.Add(d.machine.now().Sub(asked) / 2))
	}
	if _, err := get(ctx, c, "/ready"); err != nil {
		v.unready = err.Error()
	}
	if seen, err := d.askCluster(ctx, *n.URL); err == nil {
		v.seen = &seen
		v.version, v.damage, v.backups, v.memory = seen.Version, damageOf(&seen), seen.Backups, seen.Memory
	}
}

// checkMember reports the status of one member.
func (d *Doctor) checkMember(n *api.NodeState, v *visit, by string) Finding {
	name := "member " + n.ID
	place := known(n.URL) + ", raft " + known(n.RaftAddress)
	rejoin := fmt.Sprintf("leat cluster rejoin --node-id %s --data-dir DIR --server %s", n.ID, d.url())
	remove := "leat cluster members remove " + n.ID
	unserved := n.Unserved
	if v.seen != nil {
		unserved = ownUnserved(v.seen)
	}
	serving := checkServing(name, place, unserved)
	switch {
	case len(n.Diverged) > 0:
		return Finding{name, StatusFail, fmt.Sprintf("%s: its state of shard %s is not that of the majority; it has stopped for good", place, joined(n.Diverged)),
			fmt.Sprintf("on its machine: %q, then start it", rejoin)}
	case serving.Check != "" && (n.DiskState == nil || !n.Full): // a full disk is why a node stays behind
		return serving
	case !n.Reachable && v.err != nil:
		return Finding{name, StatusFail, place + ": does not answer",
			fmt.Sprintf("start it; where its log says identity_lost, log_truncated or corrupt: %q; where it is gone for good: %q", rejoin, remove)}
	case !n.Reachable:
		return Finding{name, StatusFail, fmt.Sprintf("%s: answers clients, and node %s does not reach it", place, by),
			"look at its log for a refusal, and at the network between the raft ports"}
	case v.err != nil:
		return Finding{name, statusWarn, fmt.Sprintf("%s: the other nodes reach it, and from here clients do not: %v", place,
			v.err), "check --host and --url of that node, and --ca here"}
	case n.DiskState != nil && n.Full:
		return fullDisk(name, place, n.DiskState)
	case v.unready != "":
		return Finding{name, StatusFail, fmt.Sprintf("%s: is not ready: %s", place, v.unready),
			"it may yet catch up; its log says more"}
	case n.State == "joining":
		return Finding{name, statusWarn, place + ": is joining, and does not vote yet",
			fmt.Sprintf("wait until it has caught up; where it never does: %q", remove)}
	case n.State == "leaving":
		return Finding{name, statusWarn, place + ": is leaving", "wait; further changes of the members have to wait too"}
	}
	return healthy(name, "%s: ready", place)
}

// known returns the text, or "-" for nil.
func known(text *string) string {
	if text == nil {
		return "-"
	}
	return *text
}

func joined(shards []uint64) string {
	return lists.Join(shards, ", ", func(n uint64) string { return strconv.FormatUint(n, 10) })
}

// checkShards reports shards without a leader and replicas that are far behind.
func checkShards(seen api.ClusterState) (found []Finding) {
	most := int64(0)
	for _, s := range seen.Shards {
		if s.LeaderID == nil {
			found = append(found, Finding{fmt.Sprintf("shard %d", s.Shard), StatusFail,
				s.Kind + " shard without a leader: nothing is written to it",
				"where a majority answers one is chosen within seconds; otherwise see the members"})
		}
		for _, r := range s.Replicas {
			if r.Lag == nil {
				continue
			}
			most = max(most, *r.Lag)
			if *r.Lag > farBehind {
				found = append(found, Finding{fmt.Sprintf("shard %d", s.Shard), statusWarn,
					fmt.Sprintf("node %s is %s entries behind", r.ID, usertext.Thousands(*r.Lag)),
					"it catches up by itself; where the number does not fall, look at its disk, its network and its log"})
			}
		}
	}
	for _, b := range seen.Blocked {
		found = append(found, Finding{"blocked", statusWarn, b.String(), "the node goes on once the reason is gone"})
	}
	if len(found) == 0 {
		found = append(found, healthy("shards", "%d shards have leaders; no node is more than %s entries behind",
			len(seen.Shards), usertext.Thousands(most)))
	}
	return found
}

// checkIdentity checks that this node is a member of the cluster and that the data directory belongs to it.
func (d *Doctor) checkIdentity(seen api.ClusterState) Finding {
	id := d.Settings.NodeID
	if d.Settings.Own() == nil || d.Settings.DataDir == "" || d.Identity == nil {
		return Finding{}
	}
	rejoin := fmt.Sprintf("%q, then start it", fmt.Sprintf("leat cluster rejoin --node-id %s --data-dir %s --server URL",
		id, d.Settings.DataDir))
	state, err := d.Identity(d.Settings.DataDir)
	at := slices.IndexFunc(seen.Nodes, func(n api.NodeState) bool { return n.ID == id })
	switch {
	case err != nil:
		return Finding{"identity", StatusFail, err.Error(), rejoin}
	case at < 0:
		return Finding{"identity", StatusFail, fmt.Sprintf("node %q is no member of the cluster", id),
			fmt.Sprintf("%q, then start it with --join, on an empty directory",
				"leat cluster members add "+id+" --raft-address HOST:PORT")}
	case state == "" && seen.Nodes[at].State == "voting":
		return Finding{"identity", statusWarn, fmt.Sprintf(
			"%s is empty, and the cluster has a node %q: unless that has never run the others refuse it", d.Settings.DataDir,
			id), "put its directory back, or " + rejoin}
	case state != "" && state != id:
		return Finding{"identity", StatusFail, fmt.Sprintf("%s belongs to node %q, not to %q", d.Settings.DataDir, state, id),
			"correct --node-id or --data-dir"}
	}
	return healthy("identity", "%s is that of node %q", d.Settings.DataDir, id)
}

// checkVersions reports members with different versions.
func checkVersions(seen api.ClusterState, visits []visit) Finding {
	by := make(map[string][]string)
	for i, v := range visits {
		if v.version != "" {
			by[v.version] = append(by[v.version], seen.Nodes[i].ID)
		}
	}
	var all []string
	for version, nodes := range by {
		all = append(all, strings.Join(nodes, ", ")+": "+version)
	}
	slices.Sort(all)
	switch len(by) {
	case 0:
		return Finding{}
	case 1:
		return healthy("versions", "%s", all[0])
	}
	return Finding{"versions", statusWarn, strings.Join(all, "; "),
		"go on with the upgrade: restart the others one by one"}
}

// checkClusterVersion reports the version of the cluster, and the members that hold it back.
func checkClusterVersion(seen api.ClusterState) Finding {
	switch v := seen.ClusterVersion; {
	case v == nil:
		return Finding{}
	case len(v.HeldBackBy) > 0:
		return Finding{"features", statusWarn, "the cluster has version " + v.String(),
			"start these nodes with release " + v.Supported + "; remove one only if it is gone for good: docs/upgrading.md"}
	default:
		return healthy("features", "the cluster has version %s", v)
	}
}

// checkClocks reports clocks that differ from that of this machine.
func checkClocks(seen api.ClusterState, visits []visit) Finding {
	var wrong []string
	asked := 0
	for i, v := range visits {
		if v.err != nil {
			continue
		}
		asked++
		if v.ahead.Abs() > wrongClock {
			wrong = append(wrong, fmt.Sprintf("%s by %s", seen.Nodes[i].ID, v.ahead.Round(time.Second)))
		}
	}
	switch {
	case asked == 0:
		return Finding{}
	case len(wrong) > 0:
		return Finding{"clocks", statusWarn, "ahead of this machine: " + strings.Join(wrong, ", "),
			"run an NTP client on all of them: log time follows the clocks of the majority"}
	}
	return healthy("clocks", "%d nodes are within %s of this machine", asked, wrongClock)
}

// checkCertificates reports HTTPS certificates that expire soon. Each node checks its certificate for
// other nodes with its settings.
func checkCertificates(seen api.ClusterState, visits []visit, now time.Time) (found []Finding) {
	for i, v := range visits {
		if v.expires.IsZero() || v.expires.Sub(now) >= server.ExpiresSoon {
			continue
		}
		found = append(found, Finding{"certificate", statusWarn,
			fmt.Sprintf("clients refuse node %s from %s on", seen.Nodes[i].ID, v.expires.UTC().Format(time.RFC3339)),
			"put a new one where its --tls-cert is: it is read again when it changes"})
	}
	return found
}
