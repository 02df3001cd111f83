package codecs

import (
	"encoding/json"
	"reflect"
	"testing"
)

// TestStoredType: a recursive type comes back from JSON, and so does the difference between no and unknown members.
func TestStoredType(t *testing.T) {
	t.Parallel()
	price := &Type{Kinds: Kinds(Decimal), Precision: 12, Scale: 2}
	node := &Type{Kinds: Kinds(Object), Name: "Node"}
	node.Fields = []TypeField{
		{Name: "children", Type: &Type{Kinds: Kinds(Array), Items: node}},
		{Name: "either", Type: &Type{Kinds: Kinds(Decimal, Object), Branches: []*Type{price, node}}},
		{Name: "empty", Type: &Type{Kinds: Kinds(Object), Fields: []TypeField{}}},
		{Name: "prices", Type: &Type{Kinds: Kinds(Object), Values: price}},
		{Name: "at", Type: &Type{Kinds: Kinds(Int), Logical: LogicalTimestamp}},
	}
	text, err := json.Marshal(node.Stored())
	var stored StoredType
	if err == nil {
		err = json.Unmarshal(text, &stored)
	}
	if err != nil || !reflect.DeepEqual(stored.Type(), node) {
		t.Errorf("%s is another type: %v", text, err)
	}
}
