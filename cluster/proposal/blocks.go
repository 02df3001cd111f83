package proposal

import "leat/cluster/internal/wire"

// Appends calls visit for the appends of a proposal whose blocks it contains, in order, including those of
// transactions. It stops at bytes that cannot be decoded.
func Appends(proposal []byte, visit func(*Append)) {
	_ = Visit(proposal, func(int64) {}, func(kind Kind, body []byte) error {
		r := &wire.Reader{Rest: body}
		var appends []Append
		switch kind {
		case KindAppend, KindAppendHeaded:
			appends = []Append{DecodeAppend(r)}
		case KindProduce, KindResumable, KindTxnProduce:
			appends = []Append{DecodeProduce(r, kind)}
		case KindTxn, KindCopy, KindSwitch, KindFollowing, KindExpecting:
			appends = DecodeTxn(r, kind).Appends
		}
		for i := 0; i < len(appends) && r.Err == nil; i++ {
			visit(&appends[i])
		}
		return r.Err
	})
}
