// Package commands tests the built program from outside: its commands, the examples in its help, the README and the
// manual, its packaging, and a single node that is killed under load. It contains only tests.
package commands
