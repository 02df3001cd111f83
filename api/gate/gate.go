// Package gate admits the clients of a node, in the same way for HTTP and for Kafka's protocol.
package gate
