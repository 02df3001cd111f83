package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"leat/api"
	"leat/client"
	"leat/cluster/membership"
	"leat/cmd/internal/output"
	"leat/cmd/internal/server"
	"leat/internal/usertext"

	"github.com/spf13/cobra"
)

func newCluster(s *session) *cobra.Command {
	status, transfer, balance := newClusterStatus(s), newClusterTransfer(s), newClusterBalance(s)
	for _, cmd := range []*cobra.Command{status, transfer, balance} {
		s.clientFlags(cmd)
	}
	return commandGroup("cluster", "Show, add and remove nodes, move leaders, create certificates",
		status, newClusterMembers(s), newClusterRejoin(s), balance, transfer, newClusterCerts(s))
}

func newClusterBalance(s *session) *cobra.Command {
	return &cobra.Command{
		Use:   "balance",
		Short: "Distribute topics, keys and queries over all nodes",
		Long: `Add shards to the cluster until every node can lead one. A share of the partitions, namespaces and queries
moves to them. From then on, each shard is kept by as many nodes as --replicas of leat serve says.
"leat cluster status" shows the progress. The command can be repeated. Needs the scope admin.`,
		Example:     "  leat cluster balance",
		Annotations: map[string]string{clusterAnnotation: "yes"},
		RunE: s.asking(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			body, err := post(cmd.Context(), c, "/cluster/balance", map[string]any{})
			return s.answer(body, err, func(w io.Writer) error {
				var a struct {
					DataShards int `json:"data_shards"`
				}
				if err := readAnswer(body, &a); err != nil {
					return err
				}
				return line("the cluster has %d data shards", a.DataShards)(w)
			})
		}),
	}
}

func newClusterTransfer(s *session) *cobra.Command {
	return &cobra.Command{
		Use:   "transfer SHARD NODE",
		Short: "Make a node the leader of a shard",
		Long: `Make a node the leader of a shard until it stops, even if others have a higher priority.
Needs the scope admin.`,
		Example: "  leat cluster transfer 1 1",
		RunE: s.asking(func(cmd *cobra.Command, c *client.Client, args []string) error {
			shard, err := strconv.ParseUint(args[0], 10, 63)
			if err != nil || shard == 0 {
				return usage("%q is no number of a shard; leat cluster status lists them", args[0])
			}
			body, err := post(cmd.Context(), c, "/cluster/transfer", map[string]any{"shard": shard, "to": args[1]})
			return s.answer(body, err, line("shard %d is led by %s", shard, args[1]))
		}),
	}
}

// clusterView combines the responses of /metrics_ha and /cluster.
type clusterView struct {
	OK       bool            `json:"ok"`
	Metadata json.RawMessage `json:"metadata"`
	Cluster  json.RawMessage `json:"cluster"`
}

func newClusterStatus(s *session) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the nodes and the leader of every shard",
		Long: `Show the nodes, as the server sees them, and the leader of every shard. Needs the scope admin. With
-o json and yaml, "metadata" is the answer of /metrics_ha and "cluster" that of /cluster.`,
		Example: "  leat cluster status\n  leat cluster status -o json",
		RunE: s.asking(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			view := clusterView{OK: true}
			var err error
			if view.Metadata, err = get(cmd.Context(), c, "/metrics_ha"); err != nil {
				return err
			}
			if view.Cluster, err = get(cmd.Context(), c, "/cluster"); err != nil {
				return err
			}
			return s.show(view, func(w io.Writer) error { return drawCluster(w, &view) })
		}),
	}
}

func drawCluster(w io.Writer, view *clusterView) error {
	var metadata api.MetadataState
	var cluster api.ClusterState
	if err := readAnswer(view.Metadata, &metadata); err != nil {
		return err
	}
	if err := readAnswer(view.Cluster, &cluster); err != nil {
		return err
	}
	nodes := &output.Table{Header: []string{"NODE", "URL", "ROLE", "LAG", "REACHABLE"}}
	for _, n := range metadata.Nodes {
		nodes.Add(n.ID, optional(n.URL), n.Role, optional(n.Lag), n.Reachable)
	}
	if err := nodes.Write(w); err != nil {
		return err
	}
	fmt.Fprintf(w, "\n")
	shards := &output.Table{Header: []string{"SHARD", "KIND", "LEADER", "TERM", "APPLIED", "CHECKPOINTED", "QUEUED BYTES",
		"DOCUMENT BYTES", "NODES"}}
	for _, h := range cluster.Shards {
		var nodes []string
		for _, r := range h.Replicas {
			nodes = append(nodes, r.ID)
		}
		shards.Add(h.Shard, h.Kind, optional(h.LeaderID), h.Term, h.Applied, h.Checkpointed, h.QueuedBytes,
			h.DocumentBytes, strings.Join(nodes, " "))
	}
	if err := shards.Write(w); err != nil {
		return err
	}
	if err := drawShares(w, &cluster); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "\nraft log: %s bytes\n", usertext.Thousands(cluster.RaftLogBytes))
	for i := range cluster.Shards {
		for _, note := range notesOn(&cluster.Shards[i]) {
			_, err = fmt.Fprintln(w, note)
		}
	}
	for _, n := range cluster.Nodes {
		if n.DiskState != nil && n.Full {
			_, err = fmt.Fprintf(w, "the disk of node %s is full: %s bytes left\n", n.ID, usertext.Thousands(n.Free))
		}
	}
	for _, b := range cluster.Blocked {
		_, err = fmt.Fprintln(w, "blocked:", b)
	}
	return err
}

// drawShares shows what each node keeps and leads, if there are so many that not all keep everything.
func drawShares(w io.Writer, cluster *api.ClusterState) error {
	if len(cluster.Nodes) <= 3 {
		return nil
	}
	kept, led, bytes := make(map[string]int), make(map[string]int), make(map[string]int64)
	for _, h := range cluster.Shards[1:] {
		for _, r := range h.Replicas {
			kept[r.ID]++
			bytes[r.ID] += h.RecordBytes
		}
		if h.LeaderID != nil {
			led[*h.LeaderID]++
		}
	}
	shares := &output.Table{Header: []string{"NODE", "DATA SHARDS", "LEADS", "RECORD BYTES"}}
	for _, n := range cluster.Nodes {
		shares.Add(n.ID, kept[n.ID], led[n.ID], bytes[n.ID])
	}
	fmt.Fprintln(w)
	return shares.Write(w)
}

// notesOn describes the moves and the damage of a shard.
func notesOn(h *api.ShardState) (notes []string) {
	if m := h.Arriving; m != nil {
		notes = append(notes, fmt.Sprintf(
			"moving to shard %d: %s of %s bytes copied; still to arrive: partitions %d, queries %d, slots of namespaces %d",
			h.Shard, usertext.Thousands(m.CopiedBytes), usertext.Thousands(m.Bytes), m.Partitions, m.Queries, m.Slots))
	} else if h.Filling {
		notes = append(notes, fmt.Sprintf("shard %d waits to get its share of the data", h.Shard))
	}
	if h.LeaderID == nil {
		notes = append(notes, fmt.Sprintf("shard %d has no leader and takes no writes", h.Shard))
	}
	if h.CopyingTo != nil {
		notes = append(notes, fmt.Sprintf("copying shard %d to node %s: %s bytes of records",
			h.Shard, *h.CopyingTo, usertext.Thousands(h.RecordBytes)))
	}
	if h.ShardDamage != nil {
		for _, d := range h.Damaged {
			notes = append(notes, "damaged: "+d.File)
		}
	}
	return notes
}

func newClusterMembers(s *session) *cobra.Command {
	list, add, remove := newMembersList(s), newMembersAdd(s), newMembersRemove(s)
	for _, cmd := range []*cobra.Command{list, add, remove} {
		s.clientFlags(cmd)
	}
	return commandGroup("members", "List, add and remove the members of the cluster", add, list, remove)
}

// clusterAnnotation marks commands that a single node without a cluster refuses.
const clusterAnnotation = "cluster"

func newMembersList(s *session) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the members of the cluster",
		Long:    `List the members with their state: voting, joining or leaving. Needs the scope admin.`,
		Example: "  leat cluster members list",
		RunE: s.asking(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			body, err := get(cmd.Context(), c, "/cluster/members")
			return s.answer(body, err, func(w io.Writer) error {
				var all api.MemberList
				if err := readAnswer(body, &all); err != nil {
					return err
				}
				table := &output.Table{Header: []string{"NODE", "REPLICA", "RAFT ADDRESS", "URL", "PRIORITY", "STATE", "REACHABLE"}}
				for _, m := range all.Members {
					table.Add(m.ID, m.ReplicaID, optional(m.RaftAddress), optional(m.URL), m.Priority, m.State, m.Reachable)
				}
				return table.Write(w)
			})
		}),
	}
}

func newMembersAdd(s *session) *cobra.Command {
	var raft, address string
	var priority int
	cmd := &cobra.Command{
		Annotations: map[string]string{clusterAnnotation: "yes"},
		Use:         "add NODE --raft-address HOST:PORT",
		Short:       "Add a node to the cluster",
		Long: `Add a node to the cluster. Then start it with an empty data directory:

  leat serve --node-id NODE --join URL

URL is the address of any member. The node fetches the data, and votes once it has caught up.
The command can be repeated. Needs the scope admin.`,
		Example: "  leat cluster members add d --raft-address 10.0.0.4:7001 --url http://10.0.0.4:1109",
		RunE: s.asking(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if raft == "" {
				return usage("say with --raft-address where the other nodes reach %q", args[0])
			}
			body := map[string]any{"id": args[0], "raft_address": raft, "priority": priority}
			if address != "" {
				body["url"] = address
			}
			return s.answerMember(post(cmd.Context(), c, "/cluster/members", body))
		}),
	}
	cmd.Flags().StringVar(&raft, "raft-address", "", "host:port where the other nodes reach it")
	cmd.Flags().StringVar(&address, "url", "", "address for clients (default: what it says itself)")
	cmd.Flags().IntVar(&priority, "priority", 1, "shards are led by the nodes with the highest")
	return cmd
}

func newMembersRemove(s *session) *cobra.Command {
	return &cobra.Command{
		Annotations: map[string]string{clusterAnnotation: "yes"},
		Use:         "remove NODE",
		Short:       "Remove a node from the cluster",
		Long: `Remove a node from the cluster, whether it runs or not. It hands over the shards that it leads,
leaves all shards and ends; until then "leat cluster members list" shows it. Its data directory
cannot be used again. The command can be repeated. Needs the scope admin.`,
		Example: "  leat cluster members remove d",
		RunE: s.asking(func(cmd *cobra.Command, c *client.Client, args []string) error {
			return s.answerMember(c.Call(cmd.Context(), client.Request{Method: http.MethodDelete,
				Path: client.Path("cluster", "members", args[0])}))
		}),
	}
}

// answerMember prints the state of a member after a change. err is that of the request.
func (s *session) answerMember(body []byte, err error) error {
	return s.answer(body, err, func(w io.Writer) error {
		var m api.MemberSettings
		if err := readAnswer(body, &m); err != nil {
			return err
		}
		return line("node %s, replica %d, is %s", m.ID, m.ReplicaID, m.State)(w)
	})
}

func newClusterRejoin(s *session) *cobra.Command {
	var dir, node string
	cmd := &cobra.Command{
		Annotations: map[string]string{clusterAnnotation: "yes"},
		Use:         "rejoin --node-id NODE --server URL",
		Short:       "Let a node that has lost its data join the cluster again",
		Long: `Let a node whose data directory is lost or damaged (identity_lost, log_truncated,
raft_log_corrupt, corrupt) join the cluster again with an empty one. Stop the node, run this on
its machine with the address of another node as --server, and start the node again: it fetches
all data from the others. What was in the directory is moved to its subfolder before-rejoin-N.
Needs the scope admin, and a majority of the nodes without this one.`,
		Example: "  leat cluster rejoin --node-id b --data-dir ./b --server http://10.0.0.1:1109",
		RunE: s.asking(func(cmd *cobra.Command, c *client.Client, _ []string) (err error) {
			if node == "" {
				return usage("say with --node-id which node this is")
			}
			if dir == "" {
				if dir, err = server.DefaultDataDir(s.getenv); err != nil {
					return err
				}
			}
			answer, err := rejoin(cmd.Context(), c, dir, node)
			return s.answer(answer, err, func(w io.Writer) error { return drawRejoined(w, answer) })
		}),
	}
	cmd.Flags().StringVar(&dir, "data-dir", "", "the node's data directory (default: ~/.local/state/leat)")
	cmd.Flags().StringVar(&node, "node-id", "", "name of the node")
	configurable(cmd.Flags(), "data-dir", "LEAT_DATA_DIR")
	configurable(cmd.Flags(), "node-id", "LEAT_NODE_ID", "RF_HA_NODE_ID")
	s.clientFlags(cmd)
	return cmd
}

// rejoined is the output of leat cluster rejoin.
type rejoined struct {
	OK      bool   `json:"ok"`
	Node    string `json:"node_id"`
	Replica uint64 `json:"replica_id"`
	Dir     string `json:"data_dir"`
	Aside   string `json:"moved_to,omitempty"` // folder with the old content of the directory, "" if there was none
}

// rejoin replaces the member of a node by a new replica, and prepares the data directory for it.
func rejoin(ctx context.Context, c *client.Client, dir, node string) (json.RawMessage, error) {
	members, err := invitation(ctx, c)
	if err != nil {
		return nil, err
	}
	seat, err := members.Member(node)
	if err != nil {
		return nil, err
	}
	// If the directory is fresh, an earlier rejoin has already prepared it but was interrupted: continue with it.
	if !membership.IsFresh(dir, members, node) {
		if err := membership.CheckRejoin(dir, node, members); err != nil {
			return nil, err
		}
		if seat.Reachable {
			return nil, &failure{exit: exitConflict, code: "node_runs",
				text: fmt.Sprintf("node %q answers the others, so it runs and has its directory; end it first, or try again in a moment where it has just ended", node)}
		}
		if _, err := post(ctx, c, "/cluster/members", map[string]any{"id": node, "replaces": seat.ReplicaID}); err != nil {
			return nil, err
		}
		if members, err = invitation(ctx, c); err != nil {
			return nil, err
		}
		if seat, err = members.Member(node); err != nil {
			return nil, err
		}
	}
	out := rejoined{OK: true, Node: node, Replica: seat.ReplicaID, Dir: dir}
	if out.Aside, err = membership.Rejoin(dir, node, members); err != nil {
		return nil, err
	}
	return json.Marshal(out)
}

func drawRejoined(w io.Writer, answer []byte) error {
	var r rejoined
	if err := readAnswer(answer, &r); err != nil {
		return err
	}
	fmt.Fprintf(w, "node %s has become replica %d, with the directory %s; start it as before\n", r.Node, r.Replica, r.Dir)
	if r.Aside != "" {
		fmt.Fprintf(w, "the old content of the directory is in %s; delete it when you do not need it any more\n", r.Aside)
	}
	return nil
}

// invitation requests the members of a cluster, with the token in LEAT_TOKEN and the CA in LEAT_CA.
func (s *session) invitation(ctx context.Context, server string) (_ *membership.Invitation, err error) {
	defer func() {
		if err != nil { // its text is in terms of the flags of a client, which a node does not have
			s.setBy("ca", "LEAT_CA", nil)
			s.setBy("token", "LEAT_TOKEN", nil)
			s.setBy("server", cmp.Or(s.origins["join"].place, "--join"), nil)
		}
	}()
	secure, err := trusting(s.path(s.getenv("LEAT_CA")))
	if err != nil {
		return nil, err
	}
	c, err := newClient(server, s.getenv("LEAT_TOKEN"), secure)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return invitation(ctx, c)
}

// invitation requests the members of the cluster.
func invitation(ctx context.Context, c *client.Client) (*membership.Invitation, error) {
	body, err := get(ctx, c, "/cluster/members")
	if err != nil {
		return nil, err
	}
	var out membership.Invitation
	if err := readAnswer(body, &out); err != nil {
		return nil, err
	}
	if out.Cluster == "" {
		return nil, &failure{exit: exitConflict, code: "not_clustered",
			text: fmt.Sprintf("%s is not part of a cluster", c.Servers()[0])}
	}
	return &out, nil
}

func newClusterCerts(s *session) *cobra.Command {
	var dir, nodes string
	cmd := &cobra.Command{
		Use:   "certs --out DIR --nodes NODES",
		Short: "Make a CA and certificates for the nodes of a cluster",
		Long: fmt.Sprintf(`Create a CA (ca.crt, ca.key) and for each node a certificate (node-ID.crt, node-ID.key) for
--raft-tls. A CA that is already there signs the new certificates, so you can run the command again
for nodes that you add later. It never overwrites files: if one exists, nothing is written. The
certificates are valid for %d years and name the id and the host of the node. Whoever has ca.key can
create further members, so do not copy it to the nodes.`, server.CertificateYears),
		Example: `  leat cluster certs --out certs --nodes a:10.0.0.1:7001:1,b:10.0.0.2:7001:1,c:10.0.0.3:7001:1
  leat cluster certs --out certs --nodes d:10.0.0.4:7001:1`,
		RunE: func(*cobra.Command, []string) error {
			members, err := server.ParseNodes(tidyList(nodes))
			switch {
			case err != nil:
				return usage("--nodes: %v", err)
			case len(members) == 0 || dir == "":
				return usage("say where to with --out, and for which nodes with --nodes")
			}
			files, err := server.IssueCertificates(dir, members, time.Now())
			if err != nil {
				return err
			}
			if err := server.WriteNewFiles(dir, files); err != nil {
				return err
			}
			var names []string
			for _, f := range files {
				names = append(names, filepath.Join(dir, f.Name))
			}
			return s.show(struct {
				OK    bool     `json:"ok"`
				Files []string `json:"files"`
			}{true, names}, line("%s", strings.Join(names, "\n")))
		},
	}
	cmd.Flags().StringVar(&dir, "out", "", "directory to write to")
	cmd.Flags().StringVar(&nodes, "nodes", "", "the nodes of the cluster, as for leat serve")
	addsUp(cmd.Flags(), ",", "nodes")
	once(cmd.Flags(), "out")
	return cmd
}

// get sends a GET request for which the client has no method.
func get(ctx context.Context, c *client.Client, path string) ([]byte, error) {
	return c.Call(ctx, client.Request{Method: http.MethodGet, Path: path})
}

// post sends a value as JSON to a route for which the client has no method.
func post(ctx context.Context, c *client.Client, path string, value any) ([]byte, error) {
	body, err := json.Marshal(value)
	if err != nil {
		return nil, fmt.Errorf("encode the request: %w", err)
	}
	return c.Call(ctx, client.Request{Method: http.MethodPost, Path: path, Body: body})
}
