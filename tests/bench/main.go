//go:build linux

// Command bench measures a node and, in the same run, the limits of the machine and other systems for comparison. It
// prints one table. It builds and starts the real program, drives it over loopback connections, and ends every process
// that it started.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := command(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

type options struct {
	dir     string
	write   bool
	only    string
	binary  string
	rows    string
	queries string
	alone   bool
	rounds  int
	run     time.Duration
	long    bool
	records int
	release string
	scale   float64
	level   time.Duration
}

func command(ctx context.Context, args []string, out io.Writer) error {
	var o options
	var noop bool
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.StringVar(&o.dir, "dir", "",
		"where the data is kept while measuring (default: the system's temporary directory)")
	flags.BoolVar(&o.write, "write", false, "record the rows, and update "+pageFile+" and "+readmeFile)
	flags.StringVar(&o.only, "only", "", "with -write, record only the rows whose name contains this text; "+
		"job, release-nodes, -log, -kafka, -postgres and -queries measure no others")
	flags.StringVar(&o.binary, "leat", "", "program to measure (default: built from the source)")
	flags.StringVar(&o.rows, "rows", "",
		"only these groups of rows, separated by commas; kafka stands for all groups that begin with kafka-")
	flags.StringVar(&o.queries, "queries", "", "only these queries of Nexmark, TPC-H or state-spill, like q5,q9")
	flags.BoolVar(&o.alone, "alone", false,
		"measure job, Nexmark, wide, join-formats, pattern, state-spill and kafka-through without other systems, "+
			"to compare two programs")
	flags.IntVar(&o.rounds, "rounds", 3, "how often each is measured, in turn")
	flags.DurationVar(&o.run, "run", 1500*time.Millisecond, "how long each is measured in a round")
	flags.BoolVar(&o.long, "long", false, "also fill nodes, kill and restart them, and let Flink with RocksDB finish")
	flags.IntVar(&o.records, "records", 10_000_000, "how many records -long fills in")
	flags.StringVar(&o.release, "release", "", "program of "+releaseName+" (default: built from its commit)")
	flags.Float64Var(&o.scale, "scale", 1,
		"factor for the data of the rows of job, bus, costs, nexmark, tpch, cores, pattern, release, state, tier, "+
			"postgres and kafka, to try them quickly")
	flags.DurationVar(&o.level, "level", 0, "also check for so long that the use of the disk levels off, as the row level")
	flags.BoolVar(&noop, "serve-noop", false, "be the server that does nothing")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if noop {
		return serveNoop(ctx)
	}
	if o.scale <= 0 || o.scale != 1 && o.write {
		return errors.New("-scale has to be above 0, and 1 with -write")
	}
	if (o.queries != "" || o.alone) && o.write {
		return errors.New("-write needs all queries beside Flink; leave out -queries and -alone")
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	if _, err := os.Stat(measurementsFile); o.write && err != nil {
		return fmt.Errorf("-write has to run in the root of the repository: %w", err)
	}
	return measure(ctx, o, out)
}

// scaled applies the flag -scale to an amount of data.
func (o *options) scaled(n int) int { return max(1, int(float64(n)*o.scale)) }

// wants reports whether the flag -rows selects a group.
func (o *options) wants(group string) bool {
	return o.rows == "" || slices.ContainsFunc(strings.Split(o.rows, ","),
		func(part string) bool { return strings.HasPrefix(group+"-", part+"-") })
}

// settings are shared by all measurements of a run.
type settings struct {
	options
	ctx  context.Context
	data string // temporary directory
	// fromSource is true if binary was built from the source, and not named by the flag -leat.
	fromSource bool
}

// bench measures one node.
type bench struct {
	settings
	report  *report
	systems *systems
	leat    *server
	noop    *server
}

// engineBench measures queries.
type engineBench struct {
	settings
	report *report
	leat   *server
	others []*server // the other nodes of its cluster, if they are measured too
	ends   []func()  // stop what a trial has started, in reverse order
}

// clusterBench measures clusters.
type clusterBench struct {
	settings
	report  *report
	systems *systems
	noop    *server
}

// systems are the other systems that the node is compared with.
type systems struct {
	settings
	redis *server   // nil if it is not installed
	nats  []*server // a single server, started when it is needed; nil if it is not available
	peers string    // path of the program with NATS and etcd, "" if it could not be built
}

// warmUp is the time that a load runs before its answers count.
const warmUp = 300 * time.Millisecond

func measure(ctx context.Context, o options, out io.Writer) (err error) {
	set := settings{options: o, ctx: ctx, fromSource: o.binary == ""}
	if set.data, err = os.MkdirTemp(o.dir, "leat-bench-"); err != nil {
		return fmt.Errorf("create a directory for the data: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(set.data)) }()
	if set.fromSource {
		if set.binary, err = build(ctx, set.data); err != nil {
			return err
		}
	}
	b := &bench{settings: set, report: &report{out: out, only: o.only}, systems: &systems{settings: set}}
	defer b.stop()
	if err := b.start(); err != nil {
		return err
	}
	fmt.Fprintf(out, "%v, medians of %d rounds of %v.\n\n", thisMachine(), o.rounds, o.run)
	fmt.Fprint(out, tableHead)
	for _, group := range b.groups() {
		if !o.wants(group.name) {
			continue
		}
		began := time.Now()
		if err := group.measure(); err != nil {
			return fmt.Errorf("%s: %w: %s", group.name, err, lastLine(b.leat.log.String()))
		}
		fmt.Fprintf(os.Stderr, "%s took %v\n", group.name, time.Since(began).Round(time.Second))
		if goal := goalOf(group.name); goal != "" {
			fmt.Fprintf(os.Stderr, "goal of %s: %s\n", group.name, goal)
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	if !o.write {
		return nil
	}
	return publish(b.report)
}

func lastLine(s string) string {
	s = strings.TrimSpace(s)
	return s[strings.LastIndexByte(s, '\n')+1:]
}

// start starts the node and the servers that it is compared with.
func (b *bench) start() (err error) {
	if b.noop, err = startNoop(b.ctx); err != nil {
		return err
	}
	if b.leat, err = startLeat(b.ctx, b.binary, b.data+"/node"); err != nil {
		return err
	}
	b.systems.redis, err = startRedis(b.ctx, b.data)
	return err
}

func (b *bench) stop() {
	for _, s := range append([]*server{b.leat, b.noop, b.systems.redis}, b.systems.nats...) {
		if s != nil {
			s.kill()
		}
	}
}
