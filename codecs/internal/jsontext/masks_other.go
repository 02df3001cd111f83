//go:build !amd64

package jsontext

func hasMasks() bool { return false }

func classify(*[blockBytes]byte, *classes) {}
