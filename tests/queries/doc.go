// Package queries holds no code. Its tests drive a whole manage.Manager through its exported parts. Most of them
// run in virtual time on a fake log; startManager in manager_test.go sets that up.
package queries
