package codecs

// StoredType is a Type in a form that can be written as JSON. It lists the type and then the types inside it, each of
// them once, so that it also holds the cycles of recursive schemas. It lacks ExtraKinds, Declared, Width, Fractions,
// Annotation, and what only concerns the schema of a format, such as defaults.
type StoredType []TypeNode

// TypeNode is an element of a StoredType. Other types are given by their position in the list, from 1; 0 = none.
type TypeNode struct {
	Kinds     KindSet     `json:"kinds"`
	CellKinds KindSet     `json:"cell_kinds,omitempty"`
	Logical   Logical     `json:"logical,omitempty"`
	Precision int         `json:"precision,omitempty"`
	Scale     int         `json:"scale,omitempty"`
	Fields    []FieldNode `json:"fields,omitzero"`
	Items     int         `json:"items,omitempty"`
	Values    int         `json:"values,omitempty"`
	Second    int         `json:"second,omitempty"`
	Branches  []int       `json:"branches,omitempty"`
	Name      string      `json:"name,omitempty"`
}

// FieldNode is a member of an object in a StoredType.
type FieldNode struct {
	Name string `json:"name"`
	Type int    `json:"type"`
}

// Stored returns the stored form of t.
func (t *Type) Stored() StoredType {
	list, _ := t.StoredWithAnnotations()
	return list
}

// StoredWithAnnotations also returns the annotations of the types that have one, by their positions. They are kept
// apart because checkpoints have a hash of the list.
func (t *Type) StoredWithAnnotations() (list StoredType, annotations map[int]Annotation) {
	annotations = map[int]Annotation{}
	known := map[*Type]int{nil: 0}
	var add func(t *Type) int
	add = func(t *Type) int {
		if at, found := known[t]; found {
			return at
		}
		list = append(list, TypeNode{})
		known[t] = len(list)
		if t.Annotation != (Annotation{}) {
			annotations[len(list)] = t.Annotation
		}
		n := TypeNode{
			Kinds: t.Kinds, CellKinds: t.CellKinds, Logical: t.Logical, Precision: t.Precision, Scale: t.Scale, Name: t.Name,
			Items: add(t.Items), Values: add(t.Values), Second: add(t.Second),
		}
		if t.Fields != nil {
			n.Fields = make([]FieldNode, len(t.Fields))
		}
		for i, f := range t.Fields {
			n.Fields[i] = FieldNode{f.Name, add(f.Type)}
		}
		for _, branch := range t.Branches {
			n.Branches = append(n.Branches, add(branch))
		}
		list[known[t]-1] = n
		return known[t]
	}
	add(t)
	return list, annotations
}

// Type returns the type that was stored. A position outside the list stands for an unknown type.
func (s StoredType) Type() *Type { return s.TypeWithAnnotations(nil) }

// TypeWithAnnotations reverses StoredWithAnnotations.
func (s StoredType) TypeWithAnnotations(annotations map[int]Annotation) *Type {
	types := make([]Type, len(s))
	required := func(position int) *Type {
		if position < 1 || position > len(types) {
			return UnknownType()
		}
		return &types[position-1]
	}
	optional := func(position int) *Type {
		if position == 0 {
			return nil
		}
		return required(position)
	}
	for i, n := range s {
		t := &types[i]
		*t = Type{
			Kinds: n.Kinds, CellKinds: n.CellKinds, Logical: n.Logical, Precision: n.Precision, Scale: n.Scale, Name: n.Name,
			Items: optional(n.Items), Values: optional(n.Values), Second: optional(n.Second), Annotation: annotations[i+1],
		}
		if n.Fields != nil {
			t.Fields = make([]TypeField, len(n.Fields))
		}
		for k, f := range n.Fields {
			t.Fields[k] = TypeField{Name: f.Name, Type: required(f.Type)}
		}
		for _, branch := range n.Branches {
			t.Branches = append(t.Branches, required(branch))
		}
	}
	return required(1)
}
