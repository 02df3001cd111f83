package codecs

import "context"

// Enforcer admits the values that fit the schema of a topic. If a value does not fit, the error is a *MemberError.
// It is not safe for concurrent use.
type Enforcer interface {
	// Fit returns the value to store, which is valid until the next call. It encodes JSON if the schema needs that.
	Fit(ctx context.Context, key, value []byte) ([]byte, error)
	// Check is like Fit for a value that has to stay as it is.
	Check(ctx context.Context, key, value []byte) error
	// Subject returns the name of the schema.
	Subject() string
}

// Enforcers finds the schemas that topics enforce.
type Enforcers interface {
	// Enforcer returns nil if the topic takes any value.
	Enforcer(ctx context.Context, topic string) (Enforcer, error)
}
