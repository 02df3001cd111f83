package clustercmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"leat/api"
	"leat/client"
	"leat/cluster/membership"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
	"leat/cmd/server"
	"leat/log"
)

func newClusterMembers(s *cli.Session) *cobra.Command {
	list, add, remove := newMembersList(s), newMembersAdd(s), newMembersRemove(s)
	for _, cmd := range []*cobra.Command{list, add, remove} {
		s.ClientFlags(cmd)
	}
	return cli.Group("members", "List, add and remove the members of the cluster", add, list, remove)
}

func newMembersList(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the members of the cluster",
		Long:    `List the members with their state: voting, joining or leaving. Needs the scope admin.`,
		Example: "  leat cluster members list",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			body, err := cli.Get(cmd.Context(), c, "/cluster/members")
			return s.PrintResponse(body, err, func(w io.Writer) error {
				var all api.MemberList
				if err := cli.DecodeResponse(body, &all); err != nil {
					return err
				}
				table := &output.Table{Header: []string{"NODE", "REPLICA", "RAFT ADDRESS", "URL", "PRIORITY", "STATE", "REACHABLE"}}
				for _, m := range all.Members {
					table.Add(m.ID, m.ReplicaID, output.Optional(m.RaftAddress), output.Optional(m.URL), m.Priority,
						m.State, m.Reachable)
				}
				return table.Write(w)
			})
		}),
	}
}

func newMembersAdd(s *cli.Session) *cobra.Command {
	var raft, address string
	var priority int
	cmd := &cobra.Command{
		Use:   "add NODE --raft-address HOST:PORT",
		Short: "Add a node to the cluster",
		Long: `Add a node to the cluster. Then start it with an empty data directory:

  leat serve --node-id NODE --join URL

URL is the address of any existing member. The new node fetches its data, and becomes a voting
member once it has caught up. It is safe to repeat the command. Needs the scope admin.`,
		Example: "  leat cluster members add d --raft-address 10.0.0.4:7001 --url http://10.0.0.4:1109",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if raft == "" {
				return cli.Usagef("say with --raft-address where the other nodes reach %q", args[0])
			}
			body := map[string]any{"id": args[0], "raft_address": raft, "priority": priority}
			if address != "" {
				body["url"] = address
			}
			answer, err := cli.Post(cmd.Context(), c, "/cluster/members", body)
			return printMember(s, answer, err)
		}),
	}
	cmd.Flags().StringVar(&raft, "raft-address", "", "host:port where the other nodes reach it")
	cmd.Flags().StringVar(&address, "url", "", "address for clients (default: the one that the node reports)")
	cmd.Flags().IntVar(&priority, "priority", 1,
		"preference as a leader; the nodes with the highest priority lead the shards")
	return cmd
}

func newMembersRemove(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a node from the cluster",
		Long: `Remove a node from the cluster, whether it is running or not. Other nodes take over its shards, and
then the node exits and disappears from "leat cluster members list". Its data directory cannot be
used again. It is safe to repeat the command. Needs the scope admin.`,
		Example: "  leat cluster members remove d",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			answer, err := c.Call(cmd.Context(), client.Request{Method: http.MethodDelete,
				Path: client.Path("cluster", "members", args[0])})
			return printMember(s, answer, err)
		}),
	}
}

// printMember prints the response to adding or removing a cluster member. If err is not nil, it prints nothing and
// returns err.
func printMember(s *cli.Session, body []byte, err error) error {
	return s.PrintResponse(body, err, func(w io.Writer) error {
		var m api.MemberSettings
		if err := cli.DecodeResponse(body, &m); err != nil {
			return err
		}
		return output.Line("node %s, replica %d, is %s", m.ID, m.ReplicaID, m.State)(w)
	})
}

func newClusterRejoin(s *cli.Session) *cobra.Command {
	var dir, node string
	cmd := &cobra.Command{
		Use:   "rejoin --node-id NODE --server URL",
		Short: "Let a node that has lost its data join the cluster again",
		Long: `Let a node join its cluster again after its data directory was lost or damaged. Use this when the
node reports identity_lost, log_truncated, raft_log_corrupt or corrupt.

Stop the node, and run this command on its machine, with the address of another node as --server.
The command moves the old data to the subfolder before-rejoin-N. When you start the node again, it
fetches all data from the others.

The other running nodes must form a majority. Needs the scope admin.`,
		Example: "  leat cluster rejoin --node-id b --data-dir ./b --server http://10.0.0.1:1109",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, _ []string) (err error) {
			if node == "" {
				return cli.Usagef("say with --node-id which node this is")
			}
			if dir == "" {
				if dir, err = server.DefaultDataDir(s.Getenv); err != nil {
					return err
				}
			}
			answer, err := rejoin(cmd.Context(), c, dir, node)
			return s.PrintResponse(answer, err, func(w io.Writer) error { return printRejoinResult(w, answer) })
		}),
	}
	cmd.Flags().StringVar(&dir, "data-dir", "", "the node's data directory (default: ~/.local/state/leat)")
	cmd.Flags().StringVar(&node, "node-id", "", "name of the node")
	cli.Configurable(cmd.Flags(), "data-dir", "LEAT_DATA_DIR")
	cli.Configurable(cmd.Flags(), "node-id", "LEAT_NODE_ID", "RF_HA_NODE_ID")
	s.ClientFlags(cmd)
	return cmd
}

// rejoinResult is the output of leat cluster rejoin.
type rejoinResult struct {
	OK      bool   `json:"ok"`
	Node    string `json:"node_id"`
	Replica uint64 `json:"replica_id"`
	Dir     string `json:"data_dir"`
	Aside   string `json:"moved_to,omitempty"` // folder to which the old data was moved; "" if there was none
}

// rejoin registers the node with its cluster under a new replica ID, and prepares the data directory dir for that ID.
func rejoin(ctx context.Context, c *client.Client, dir, node string) (json.RawMessage, error) {
	members, err := FetchInvitation(ctx, c)
	if err != nil {
		return nil, err
	}
	member, err := members.Member(node)
	if err != nil {
		return nil, err
	}
	// If dir is already prepared for this member but unused, an interrupted rejoin has registered the new replica ID,
	// so skip the registration.
	if !membership.IsFresh(log.OS(), dir, members, node) {
		if err := membership.CheckRejoin(log.OS(), dir, node, members); err != nil {
			return nil, err
		}
		if member.Reachable {
			return nil, &cli.Error{Exit: cli.ExitConflict, Code: "node_runs",
				Text: fmt.Sprintf("node %q answers the others, so it runs and has its directory; end it first, or try again in a moment where it has just ended", node)}
		}
		request := map[string]any{"id": node, "replaces": member.ReplicaID}
		if _, err := cli.Post(ctx, c, "/cluster/members", request); err != nil {
			return nil, err
		}
		if members, err = FetchInvitation(ctx, c); err != nil {
			return nil, err
		}
		if member, err = members.Member(node); err != nil {
			return nil, err
		}
	}
	out := rejoinResult{OK: true, Node: node, Replica: member.ReplicaID, Dir: dir}
	if out.Aside, err = membership.Rejoin(log.OS(), dir, node, members); err != nil {
		return nil, err
	}
	return json.Marshal(out)
}

func printRejoinResult(w io.Writer, answer []byte) error {
	var r rejoinResult
	if err := cli.DecodeResponse(answer, &r); err != nil {
		return err
	}
	fmt.Fprintf(w, "node %s has become replica %d, with the directory %s; start it as before\n", r.Node, r.Replica, r.Dir)
	if r.Aside != "" {
		fmt.Fprintf(w, "the old content of the directory is in %s; delete it when you do not need it any more\n", r.Aside)
	}
	return nil
}

// FetchInvitation requests the ID and the members of a cluster, which a joining node needs.
func FetchInvitation(ctx context.Context, c *client.Client) (*membership.Invitation, error) {
	body, err := cli.Get(ctx, c, "/cluster/members")
	if err != nil {
		return nil, err
	}
	var out membership.Invitation
	if err := cli.DecodeResponse(body, &out); err != nil {
		return nil, err
	}
	if out.Cluster == "" {
		return nil, &cli.Error{Exit: cli.ExitConflict, Code: "not_clustered",
			Text: fmt.Sprintf("%s is not part of a cluster", c.Servers()[0])}
	}
	return &out, nil
}
