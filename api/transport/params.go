package transport

import (
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"leat/api/httperror"
	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/suggest"
)

const (
	// Repeated is the suffix that marks the one parameter of a route that may be given several times.
	Repeated = "..."

	// Joined is the suffix that marks a list with commas. If it is given several times, its values are joined.
	Joined = ","

	// AnyOther in the parameters of a route means that unknown parameters are ignored instead of refused.
	AnyOther = "*"

	// AllowLoss is the parameter with which a client consents to losses. If a route has it, the contexts of its requests
	// carry the value, see package loss.
	AllowLoss = "allow_loss"

	// MaxParams is the largest number of parameters that a route may have.
	MaxParams = 22
)

// Params are the decoded query parameters of a request. The route knows each of them, and each is given at most once
// unless it is Repeated or Joined.
type Params struct {
	List   []string // the values of the Repeated parameter, in order
	names  [MaxParams]string
	values [MaxParams]string
	count  int
}

// parseParams decodes a query string. known are the parameters of the route. The strings are copies, so they stay valid
// after raw is reused.
func parseParams(raw []byte, known []string) (Params, error) {
	var p Params
	for part := range strings.SplitSeq(string(raw), "&") {
		if part == "" {
			continue
		}
		rawName, rawValue, _ := strings.Cut(part, "=")
		name, err := url.QueryUnescape(rawName)
		if err != nil {
			return p, httperror.InvalidParameter(rawName, "is not percent-encoded correctly")
		}
		index := slices.Index(known, name)
		if strings.HasSuffix(name, Repeated) || strings.HasSuffix(name, Joined) {
			index = -1
		}
		joined := index < 0 && slices.Contains(known, name+Joined)
		many := index < 0 && slices.Contains(known, name+Repeated)
		if index < 0 && slices.Contains(known, AnyOther) {
			continue
		}
		if index < 0 && !many && !joined {
			return p, unknownParameter(name, known)
		}
		earlier := slices.Index(p.names[:p.count], name)
		if earlier >= 0 && !joined {
			return p, httperror.InvalidParameter(name, "is given twice")
		}
		value, err := url.QueryUnescape(rawValue)
		if err != nil {
			return p, httperror.InvalidParameter(name, "is not percent-encoded correctly")
		}
		switch {
		case many:
			p.List = append(p.List, value)
		case earlier >= 0:
			p.values[earlier] += "," + value
		default:
			p.names[p.count], p.values[p.count] = name, value
			p.count++
		}
	}
	return p, nil
}

func unknownParameter(name string, known []string) error {
	names := make([]string, len(known))
	for i := range known {
		names[i] = strings.TrimSuffix(strings.TrimSuffix(known[i], Repeated), Joined)
	}
	return fault.New(fault.Invalid, "unknown_parameter", "Unknown parameter %q%s", httperror.Clip(name),
		suggest.OneOf(name, names)).With("parameter", httperror.Clip(name))
}

// Get returns the value of a parameter; ok is false if it is missing.
func (p *Params) Get(name string) (value string, ok bool) {
	for i := range p.count {
		if p.names[i] == name {
			return p.values[i], true
		}
	}
	return "", false
}

// Integer returns the value of a parameter in decimal digits, or absent if the parameter is missing. A value outside
// low to high is an error.
func (p *Params) Integer(name string, low, high, absent int64) (int64, error) {
	text, ok := p.Get(name)
	if !ok {
		return absent, nil
	}
	return ParseInteger(name, text, low, high)
}

// ParseInteger is like Params.Integer, for a value that is not a query parameter, such as a part of the path.
func ParseInteger(name, text string, low, high int64) (int64, error) {
	digits := text != "" && strings.Trim(text, "0123456789") == ""
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case digits && err == nil && n >= low && n <= high:
		return n, nil
	case high == math.MaxInt64:
		return 0, httperror.InvalidParameter(name, "has to be a whole number, at least %d, not %q", low, httperror.Clip(text))
	default:
		return 0, httperror.InvalidParameter(name, "has to be a whole number from %d to %d, not %q", low, high,
			httperror.Clip(text))
	}
}

// Limit returns the parameter limit: how many entries of a list the client wants, at most most. It returns absent if
// the parameter is missing.
func (p *Params) Limit(absent, most int) (int, error) {
	n, err := p.Integer("limit", 1, math.MaxInt64, int64(absent))
	return int(min(n, int64(most))), err
}

// Time returns the value of a parameter in milliseconds since the epoch, nil if it is missing.
func (p *Params) Time(name string) (*int64, error) {
	text, ok := p.Get(name)
	if !ok {
		return nil, nil
	}
	ms, err := strconv.ParseInt(text, 10, 64)
	if err != nil || text[0] == '+' {
		return nil, httperror.InvalidParameter(name, "has to be a whole number of milliseconds since 1970, not %q",
			httperror.Clip(text))
	}
	return &ms, nil
}

// Instant returns a time in epoch milliseconds or RFC 3339, math.MinInt64 if the parameter is missing.
func (p *Params) Instant(name string) (int64, error) {
	text, given := p.Get(name)
	if !given {
		return math.MinInt64, nil
	}
	// curl does not escape the plus sign of a time zone, and an unescaped plus sign decodes to a space.
	if i := strings.LastIndexByte(text, ' '); i > len("2024-03-05") {
		text = text[:i] + "+" + text[i+1:]
	}
	ms, err := codecs.Moment(codecs.StringValue(text))
	if err != nil {
		return 0, httperror.InvalidParameter(name, "has to be a time such as 2024-03-05T14:07:00Z or seconds or milliseconds since 1970, not %q", httperror.Clip(text))
	}
	return ms, nil
}

// StartsAtEnd reports whether the parameter "start" is "latest" rather than "earliest", the default. It cannot be
// combined with a position in the parameters "offset" or "from".
func (p *Params) StartsAtEnd() (bool, error) {
	start, err := p.Choice("start", "", "earliest", "latest")
	for _, position := range []string{"offset", "from"} {
		if _, given := p.Get(position); given && start != "" {
			return false, httperror.InvalidParameter("start", "cannot be combined with %q", position)
		}
	}
	return start == "latest", err
}

// Flag returns the value of a boolean parameter: 1 or true, 0 or false. It returns false if the parameter is missing.
func (p *Params) Flag(name string) (bool, error) {
	switch text, ok := p.Get(name); {
	case !ok, text == "0", strings.EqualFold(text, "false"): // Python writes False
		return false, nil
	case text == "1", strings.EqualFold(text, "true"):
		return true, nil
	default:
		return false, httperror.InvalidParameter(name, "has to be 1, true, 0 or false, not %q", httperror.Clip(text))
	}
}

// Choice returns the value of a parameter that has to be one of words, or absent if the parameter is missing.
func (p *Params) Choice(name, absent string, words ...string) (string, error) {
	text, ok := p.Get(name)
	if !ok {
		return absent, nil
	}
	if !slices.Contains(words, text) {
		return "", httperror.InvalidParameter(name, "has to be one of %s, not %q", strings.Join(words, ", "),
			httperror.Clip(text))
	}
	return text, nil
}
