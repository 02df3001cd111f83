package server

import (
	"errors"
	"net"
	"testing"
)

func TestJoinedListener(t *testing.T) {
	t.Parallel()
	var each [2]net.Listener
	for i := range each {
		var err error
		if each[i], err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
	}
	joined := joinListeners(each[0], each[1])
	if joined.Addr() != each[0].Addr() {
		t.Errorf("the address is %v", joined.Addr())
	}
	for _, l := range each {
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		served, err := joined.Accept()
		if err != nil || served.RemoteAddr().String() != client.LocalAddr().String() {
			t.Fatalf("accepted %v, %v", served, err)
		}
		_, _ = client.Close(), served.Close()
	}
	if err := joined.Close(); err != nil {
		t.Error(err)
	}
	if _, err := joined.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
	for _, l := range each {
		if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("%v still listens: %v", l.Addr(), err)
		}
	}
}
