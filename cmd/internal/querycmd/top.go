package querycmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
	"leat/internal/howto"
	"leat/internal/tick"
	"leat/internal/usertext"
)

func newQueryTop(s *cli.Session) *cobra.Command {
	var once bool
	var every time.Duration
	c := &cobra.Command{
		Use:   "top [NAME]",
		Short: "Show the load of the queries, or of the steps of one",
		Long: `Show the load of all queries, the busiest first. With NAME, show the load of each step of that
query. BUSY is the share of time spent working, so a value near 100% marks a bottleneck.

The display refreshes until you press Ctrl-C.`,
		Example: "  leat query top\n  leat query top delays_by_day --once",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if every < 100*time.Millisecond {
				return cli.Usagef("--every has to be at least 100ms")
			}
			t := &top{Session: s, poll: func(ctx context.Context) (sample, error) { return pollQueries(ctx, c.Queries()) }}
			if len(args) == 1 {
				t.poll = func(ctx context.Context) (sample, error) { return pollSteps(ctx, c.Queries(), args[0]) }
			}
			if once || s.Format != output.FormatTable || !output.IsTerminal(s.Out) {
				return t.once(cmd.Context())
			}
			return t.live(cmd.Context(), every)
		}),
	}
	c.Flags().BoolVar(&once, "once", false, "print it once")
	cli.DurationVar(c.Flags(), &every, "every", 2*time.Second, "time between two updates")
	return c
}

// sample is the result of one poll of "leat query top".
type sample interface {
	// computeRates sets the per-second rates from the difference to the previous sample. elapsedSeconds is the time
	// between the two samples.
	computeRates(previous sample, elapsedSeconds float64)
	// table returns the sample as a table, and the footer lines to print below it.
	table() (*output.Table, []string)
}

type top struct {
	*cli.Session
	poll func(context.Context) (sample, error)
}

func (t *top) once(ctx context.Context) error {
	first, err := t.poll(ctx)
	if err != nil {
		return err
	}
	began := time.Now()
	if err := tick.Sleep(ctx, time.Second); err != nil {
		return err
	}
	now, err := t.poll(ctx)
	if err != nil {
		return err
	}
	now.computeRates(first, time.Since(began).Seconds())
	return t.Print(now, func(w io.Writer) error {
		_, err := io.WriteString(w, sampleText(now))
		return err
	})
}

// live polls the server and updates the screen until ctx ends. If a poll fails, live shows the error and tries again.
func (t *top) live(ctx context.Context, every time.Duration) error {
	t.Endless = true
	earlier, err := t.poll(ctx)
	if err != nil {
		return err
	}
	screen := output.Screen{W: t.Out, Size: terminalSize}
	defer screen.Close()
	began, shown, failure := time.Now(), sampleText(earlier), ""
	for pause := time.Second; ; pause = every { // show the first rates after one second
		if err := screen.Draw(failure + shown + "\nCtrl+C ends\n"); err != nil {
			return fmt.Errorf("write to the terminal: %w", err)
		}
		if tick.Sleep(ctx, pause) != nil {
			return nil
		}
		now, err := t.poll(ctx)
		if ctx.Err() != nil {
			return nil
		}
		failure = ""
		if err != nil {
			failure = fmt.Sprintf("%s: %v\n\n", time.Now().Format(time.TimeOnly), err)
			continue
		}
		at := time.Now()
		now.computeRates(earlier, at.Sub(began).Seconds())
		earlier, began, shown = now, at, sampleText(now)
	}
}

func terminalSize() (width, height int) {
	width, height, err := term.GetSize(int(os.Stdout.Fd()))
	if err != nil || width == 0 || height == 0 {
		return 80, 24
	}
	return width, height
}

func sampleText(v sample) string {
	var b strings.Builder
	table, below := v.table()
	_ = table.Write(&b) // a Builder never fails
	if len(below) > 0 {
		b.WriteByte('\n')
	}
	for _, line := range below {
		b.WriteString(output.Printable(line) + "\n")
	}
	return b.String()
}

// queryRates has the rates and status of a query.
type queryRates struct {
	Name       string  `json:"name"`
	State      string  `json:"state"`
	In         float64 `json:"rows_in_per_second"`
	Out        float64 `json:"rows_out_per_second"`
	Lag        int64   `json:"lag"`
	LagMs      int64   `json:"lag_ms"`
	Busy       float64 `json:"busy"`
	StateBytes int64   `json:"state_bytes"`
	Memory     int64   `json:"state_memory_bytes"`
	Disk       int64   `json:"state_disk_bytes"`
	Misses     float64 `json:"state_misses_per_second"`
	Errors     int64   `json:"errors"` // the number of dead letters
	Error      any     `json:"error,omitempty"`

	rows   client.RowCounts
	misses int64
}

type queriesSample struct {
	OK      bool         `json:"ok"`
	Queries []queryRates `json:"queries"`
}

func pollQueries(ctx context.Context, queries client.Queries) (sample, error) {
	list, err := queries.List(ctx)
	all := &queriesSample{OK: true, Queries: []queryRates{}}
	for i := range list.Queries {
		q := &list.Queries[i]
		all.Queries = append(all.Queries, queryRates{
			Name: q.Name, State: q.State, Lag: q.Lag(), LagMs: q.LagMs(), Busy: q.Busy, StateBytes: q.StateBytes,
			Memory: q.StateMemoryBytes, Disk: q.StateDiskBytes, misses: q.StateMisses,
			Errors: q.Rows.Dead, Error: q.Error, rows: q.Rows,
		})
	}
	slices.SortStableFunc(all.Queries, func(a, b queryRates) int { return cmp.Compare(b.Busy, a.Busy) })
	return all, err
}

// perSecond returns the rate of a counter, 0 if the counter was reset.
func perSecond(now, earlier int64, seconds float64) float64 {
	return float64(int64(10*float64(max(0, now-earlier))/seconds+0.5)) / 10
}

func (a *queriesSample) computeRates(earlier sample, seconds float64) {
	before := map[string]queryRates{}
	for _, q := range earlier.(*queriesSample).Queries {
		before[q.Name] = q
	}
	for i := range a.Queries {
		q := &a.Queries[i]
		if old, known := before[q.Name]; known {
			q.In, q.Out = perSecond(q.rows.In, old.rows.In, seconds), perSecond(q.rows.Out, old.rows.Out, seconds)
			q.Misses = perSecond(q.misses, old.misses, seconds)
		}
	}
}

func (a *queriesSample) table() (*output.Table, []string) {
	g := &output.Table{
		Header: []string{"QUERY", "STATE", "IN/S", "OUT/S", "LAG", "BEHIND", "BUSY", "MEMORY", "DISK", "MISSES/S", "ERRORS"},
		Right:  map[int]bool{2: true, 3: true, 4: true, 5: true, 6: true, 7: true, 8: true, 9: true, 10: true},
	}
	var below []string
	for _, q := range a.Queries {
		g.Add(q.Name, q.State, formatRate(q.In), formatRate(q.Out), usertext.Thousands(q.Lag), formatAge(q.LagMs),
			percent(&q.Busy), usertext.Size(q.Memory), usertext.Size(q.Disk), formatRate(q.Misses), usertext.Thousands(q.Errors))
		if q.Error != nil {
			below = append(below, howto.Commands(fmt.Sprintf("%s: %v", q.Name, q.Error)))
		}
	}
	return g, below
}

// stepRates has the rates and status of one plan step of a query.
type stepRates struct {
	client.Step
	In  float64 `json:"rows_in_per_second"`
	Out float64 `json:"rows_out_per_second"`
}

type stepsSample struct {
	OK    bool        `json:"ok"`
	Name  string      `json:"name"`
	Steps []stepRates `json:"nodes"`
}

func pollSteps(ctx context.Context, queries client.Queries, name string) (sample, error) {
	steps, err := queries.Steps(ctx, name)
	all := &stepsSample{OK: true, Name: name}
	for _, step := range steps {
		all.Steps = append(all.Steps, stepRates{Step: step})
	}
	return all, err
}

func (a *stepsSample) computeRates(earlier sample, seconds float64) {
	before := map[string]client.Step{}
	for _, step := range earlier.(*stepsSample).Steps {
		before[step.ID] = step.Step
	}
	for i := range a.Steps {
		step := &a.Steps[i]
		if old, known := before[step.ID]; known {
			step.In, step.Out = perSecond(step.RowsIn, old.RowsIn, seconds), perSecond(step.RowsOut, old.RowsOut, seconds)
		}
	}
}

func (a *stepsSample) table() (*output.Table, []string) {
	g := &output.Table{Header: []string{"STEP", "IN/S", "OUT/S", "ROWS IN", "ROWS OUT", "BUSY", "STATE", "WATERMARK", ""},
		Right: map[int]bool{1: true, 2: true, 3: true, 4: true, 5: true, 6: true}}
	for _, step := range a.Steps {
		watermark := "-"
		if step.Watermark != nil {
			watermark = output.Time(*step.Watermark)
		}
		g.Add(step.ID, formatRate(step.In), formatRate(step.Out), usertext.Thousands(step.RowsIn),
			usertext.Thousands(step.RowsOut), percent(step.Busy), usertext.Size(step.StateBytes), watermark,
			truncate([]byte(step.Text)))
	}
	return g, nil
}

func formatRate(perSecond float64) string {
	if perSecond > 0 && perSecond < 10 {
		return fmt.Sprintf("%.1f", perSecond)
	}
	return usertext.Thousands(int64(perSecond + 0.5))
}

// formatAge formats an age in ms, s, min, h or days. It switches to minutes, hours or days once there are at least two
// of them.
func formatAge(ms int64) string {
	age := time.Duration(ms) * time.Millisecond
	switch {
	case age < time.Second:
		return fmt.Sprintf("%d ms", ms)
	case age < 2*time.Minute:
		return fmt.Sprintf("%.0f s", age.Seconds())
	case age < 2*time.Hour:
		return fmt.Sprintf("%.0f min", age.Minutes())
	case age < 48*time.Hour:
		return fmt.Sprintf("%.0f h", age.Hours())
	}
	return fmt.Sprintf("%.0f days", age.Hours()/24)
}

func percent(share *float64) string {
	if share == nil {
		return "-"
	}
	return fmt.Sprintf("%.1f%%", 100**share)
}
