package kafka

import "reflect"

const (
	// entryBytes is the memory that a handler may use for an entry of a request without charging it: for the entry of
	// the response, and for an error.
	entryBytes = 512
	// textCopies is how many times a string of a request may be in memory, if an error message quotes it.
	textCopies = 8
	tagsBytes  = 384 // a map of tags with one element
	tagBytes   = 64  // each further element
)

// footprint is the memory of a request or response of package kmsg.
type footprint struct {
	fixed   int // bytes of structs, arrays and maps
	text    int // bytes of strings
	data    int // bytes of byte slices
	entries int // elements of all other slices
}

// measure returns the footprint of a pointer to a struct.
func measure(message any) (f footprint) {
	f.add(reflect.ValueOf(message))
	return f
}

// bytes returns the size of the value. Its encoding is not larger.
func (f footprint) bytes() int { return f.fixed + f.text + f.data }

// ofRequest returns the memory that is charged for a request while it is handled.
func (f footprint) ofRequest() int {
	return f.fixed + textCopies*f.text + f.data + entryBytes*f.entries
}

// add adds what a value refers to.
func (f *footprint) add(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		f.text += v.Len()
	case reflect.Map:
		if !v.IsNil() {
			f.fixed += tagsBytes + tagBytes*v.Len()
		}
	case reflect.Pointer:
		if !v.IsNil() {
			f.fixed += int(v.Type().Elem().Size())
			f.add(v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			f.add(v.Field(i))
		}
	case reflect.Slice:
		element := v.Type().Elem()
		if element.Kind() == reflect.Uint8 {
			f.data += v.Len()
			return
		}
		f.fixed += v.Len() * int(element.Size())
		f.entries += v.Len()
		for i := range v.Len() {
			f.add(v.Index(i))
		}
	}
}
