package cluster

import (
	"context"
	"crypto/rand"
	"time"

	"leat/log/bus"
)

const (
	// scramSeedKey is the key of the document with the seed of SCRAM's salts, in the metadata shard.
	scramSeedKey = "cluster/scram-seed"
	// scramSeedTimeout limits how long a login waits for that document to be stored.
	scramSeedTimeout = 3 * time.Second
)

// ScramSeed returns the random seed from which SCRAM salts are derived. It is the same on all nodes, and is stored on
// first use. Unlike PublicID, the seed survives a restore from a backup, so the SCRAM keys that a connection pooler has
// cached stay valid.
//
// It returns "" if the seed cannot be stored, so that clients can log in without a majority.
func (a *Admin) ScramSeed(ctx context.Context) string {
	meta := a.shards.Meta()
	if d, found := meta.Store.Doc(scramSeedKey); found {
		return string(d.Value)
	}
	if meta.Leader().ID == 0 {
		return ""
	}
	// The callers are not authenticated yet, so they share one write. After an error the next login tries again.
	_, _, _ = a.seeding.Do("", func() (any, error) { return nil, a.storeScramSeed(context.WithoutCancel(ctx)) })
	d, _ := meta.Store.Doc(scramSeedKey)
	return string(d.Value)
}

// storeScramSeed makes one attempt to store a seed. It fails if there is one already.
func (a *Admin) storeScramSeed(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, scramSeedTimeout)
	defer cancel()
	_, err := a.documents.transact(ctx, bus.Txn{
		Shard: bus.MetaShard, Fence: &bus.Fence{Key: scramSeedKey},
		Puts: []bus.Doc{{Key: scramSeedKey, Value: []byte(rand.Text())}},
	}, false)
	a.shards.TryConfirm(ctx, bus.MetaShard)
	return err
}
