package functions

import (
	"crypto/md5"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"hash"

	"leat/codecs"
)

var hashes = []*Function{
	hashFunction("md5", "", md5.New),
	hashFunction("sha224", "", sha256.New224),
	hashFunction("sha256", "hash digest sha sha1 sha2", sha256.New),
	hashFunction("sha384", "", sha512.New384),
	hashFunction("sha512", "", sha512.New),
}

func hashFunction(name, also string, begin func() hash.Hash) *Function {
	eval := func(x codecs.Value) (codecs.Value, error) {
		h := begin()
		if x.IsNumber() {
			h.Write(codecs.AppendJSON(nil, x))
		} else {
			h.Write([]byte(x.Str))
		}
		return codecs.StringValue(hex.EncodeToString(h.Sum(nil))), nil
	}
	return &Function{
		Name: name, Also: also, Args: []Arg{{Name: "x", Kinds: KindText | KindBytes | KindInt, IsBinary: true}},
		Result: KindText, Eval: One(eval), Work: 4,
		Doc: "the hash of a string, of bytes or of an integer's digits, in hexadecimal, like SQL's `md5(x)` and " +
			"`encode(sha256(x), 'hex')`. Hash other values as `toJSON(x)`",
	}
}
