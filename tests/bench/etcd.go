//go:build linux

package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// startEtcd starts a cluster of three etcd members. The address of each server is its client address.
func startEtcd(ctx context.Context, peers, dir string, between *relays) (all []*server, err error) {
	var clients [3]int
	var cluster [3]peerPort
	url := func(port int) string { return "http://127.0.0.1:" + strconv.Itoa(port) }
	var members []string
	for i := range clients {
		if clients[i], err = freePort(); err != nil {
			return nil, err
		}
		if cluster[i], err = between.newPort(); err != nil {
			return nil, err
		}
		members = append(members, fmt.Sprintf("e%d=%s", i, url(cluster[i].advertise)))
	}
	for i := range clients {
		name := "e" + strconv.Itoa(i)
		client := url(clients[i])
		s, err := startAt(ctx, clients[i], peers, "etcd", "--name", name, "--data-dir", filepath.Join(dir, name),
			"--listen-client-urls", client, "--advertise-client-urls", client,
			"--listen-peer-urls", url(cluster[i].listen), "--initial-advertise-peer-urls", url(cluster[i].advertise),
			"--initial-cluster", strings.Join(members, ","), "--initial-cluster-state", "new",
			"--quota-backend-bytes", "8589934592", "--log-level", "error")
		if err != nil {
			killAll(all)
			return nil, err
		}
		all = append(all, s)
	}
	return all, nil
}

// The commands of testdata/peers that call etcd.
const (
	etcdPut = "etcd-put"
	etcdGet = "etcd-get"
)

// etcdAt returns a contestant that runs a command with etcd's own client, one key per connection. See load.pause.
func (o *systems) etcdAt(all []*server, command string, connections int, pause time.Duration) contestant {
	return contestant{"etcd", func() (out outcome, err error) {
		args := []string{command, strconv.Itoa(connections), warmUp.String(), o.run.String(), pause.String()}
		for _, s := range all {
			args = append(args, s.address)
		}
		cmd := exec.CommandContext(o.ctx, o.peers, args...)
		var failure bytes.Buffer
		cmd.Stderr = &failure
		latencies, err := cmd.Output()
		if err != nil {
			return out, fmt.Errorf("call etcd: %w: %s", err, clip(failure.Bytes()))
		}
		for lines := bufio.NewScanner(bytes.NewReader(latencies)); lines.Scan(); {
			ns, err := strconv.ParseInt(lines.Text(), 10, 64)
			if err != nil {
				return out, fmt.Errorf("call etcd: %w", err)
			}
			out.latency = append(out.latency, time.Duration(ns))
		}
		out.perSecond = float64(len(out.latency)) / o.run.Seconds()
		return out, nil
	}}
}
