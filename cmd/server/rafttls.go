package server

import (
	"fmt"
	"os"
	"time"

	"leat/cluster/peer"
	"leat/cmd/config"
	"leat/internal/usertext"
)

// raftTLS configures TLS between nodes.
type raftTLS struct {
	On            bool
	CA, Cert, Key string            // files
	credentials   *peer.Credentials // loaded from the files; nil if TLS is off
}

// ExpiresSoon is how long before the expiry of a certificate a node starts to warn.
const ExpiresSoon = 30 * 24 * time.Hour

// load reads the files for a node of a cluster, and refuses certificates that the other nodes would refuse. member
// reports whether a name is that of a member.
func (r *raftTLS) load(own *ClusterNode, member func(string) bool, now time.Time) (warnings []string, err error) {
	if !r.On {
		if r.CA != "" || r.Cert != "" || r.Key != "" {
			warnings = append(warnings, "--raft-tls is off: the certificates are not used, and the connections between nodes are not encrypted")
		}
		return warnings, nil
	}
	var contents [3][]byte
	for i, from := range []struct{ flag, name string }{{"--raft-tls-ca", r.CA}, {"--raft-tls-cert", r.Cert},
		{"--raft-tls-key", r.Key}} {
		if from.name == "" {
			return nil, config.Errorf("--raft-tls is on and %s names no file", from.flag)
		}
		if contents[i], err = usertext.ReadPEM(from.name); err != nil {
			return nil, config.Errorf("%s: %v", from.flag, err)
		}
	}
	if r.credentials, err = peer.NewCredentials(contents[0], contents[1], contents[2], now); err != nil {
		return nil, config.Errorf("the files of --raft-tls-ca, --raft-tls-cert and --raft-tls-key: %v", err)
	}
	if !r.credentials.IsOf(own.ID, own.Host, member) {
		return nil, config.Errorf("%s is the certificate of neither node %q nor its host %s: it has to have one of them as an alternative name, and to name no other node", r.Cert, own.ID, own.Host)
	}
	warnings = append(warnings, r.expiring(now)...)
	if info, err := os.Stat(r.Key); err == nil && info.Mode().Perm()&0o004 != 0 {
		warnings = append(warnings, r.Key+" is a private key and everybody on this machine can read it; chmod o-r it")
	}
	return warnings, nil
}

// expiring returns a warning if the certificate has expired or expires soon.
func (r *raftTLS) expiring(now time.Time) []string {
	if ends := r.credentials.Expires(); ends.Sub(now) < ExpiresSoon {
		return []string{fmt.Sprintf("%s is valid until %s; then the other nodes refuse this one", r.Cert,
			ends.UTC().Format(time.RFC3339))}
	}
	return nil
}
