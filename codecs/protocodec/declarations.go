package protocodec

import "google.golang.org/protobuf/reflect/protoreflect"

// optionsFile defines the messages that custom options extend. They describe schemas, not records.
const optionsFile = standardPrefix + "descriptor.proto"

// declarations indexes the messages and extensions of a file and of all its imports. Immutable.
type declarations struct {
	messages   map[string]protoreflect.MessageDescriptor                // by full name, without map entries
	extensions map[protoreflect.FullName][]protoreflect.FieldDescriptor // by the extended message
	own        []string                                                 // see Schema.Names
	imported   []string                                                 // see Schema.AllNames
}

// scope is a file or a message.
type scope interface {
	Messages() protoreflect.MessageDescriptors
	Extensions() protoreflect.ExtensionDescriptors
}

func declarationsOf(main protoreflect.FileDescriptor) *declarations {
	all := &declarations{
		messages:   map[string]protoreflect.MessageDescriptor{},
		extensions: map[protoreflect.FullName][]protoreflect.FieldDescriptor{},
	}
	seen := map[string]bool{optionsFile: true}
	for files := []protoreflect.FileDescriptor{main}; len(files) > 0; files = files[1:] {
		file := files[0]
		if seen[file.Path()] {
			continue
		}
		seen[file.Path()] = true
		names := all.add(file)
		if file.Path() == main.Path() {
			all.own = names
		} else if !BuiltIn(file.Path()) {
			all.imported = append(all.imported, names...)
		}
		for i := range file.Imports().Len() {
			files = append(files, file.Imports().Get(i).FileDescriptor)
		}
	}
	return all
}

// add indexes a file, and returns the names of its messages in breadth-first order.
func (all *declarations) add(file scope) (names []string) {
	for scopes := []scope{file}; len(scopes) > 0; scopes = scopes[1:] {
		in := scopes[0]
		for i := range in.Extensions().Len() {
			x := in.Extensions().Get(i)
			if of := x.ContainingMessage(); of.ParentFile().Path() != optionsFile && x.Number() <= maxNumber {
				all.extensions[of.FullName()] = append(all.extensions[of.FullName()], x)
			}
		}
		for i := range in.Messages().Len() {
			if d := in.Messages().Get(i); !d.IsMapEntry() {
				all.messages[string(d.FullName())] = d
				names = append(names, string(d.FullName()))
				scopes = append(scopes, d)
			}
		}
	}
	return names
}
