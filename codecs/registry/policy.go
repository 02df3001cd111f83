package registry

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"leat/internal/fault"
)

// Level is the compatibility level of a subject. It says with which earlier versions a new version must be compatible,
// and in which direction.
type Level string

// The levels. BACKWARD: the new schema can read what was written with the previous version. FORWARD: the previous
// version can read what is written with the new schema. FULL: both. TRANSITIVE: the same for all earlier versions.
const (
	LevelNone               Level = "NONE"
	LevelBackward           Level = "BACKWARD"
	LevelBackwardTransitive Level = "BACKWARD_TRANSITIVE"
	LevelForward            Level = "FORWARD"
	LevelForwardTransitive  Level = "FORWARD_TRANSITIVE"
	LevelFull               Level = "FULL"
	LevelFullTransitive     Level = "FULL_TRANSITIVE"
)

func (l Level) valid() bool {
	return l == LevelNone || l.backward() || l.forward()
}

func (l Level) backward() bool {
	return l == LevelBackward || l == LevelBackwardTransitive || l.full()
}

func (l Level) forward() bool {
	return l == LevelForward || l == LevelForwardTransitive || l.full()
}

func (l Level) full() bool { return l == LevelFull || l == LevelFullTransitive }

func (l Level) transitive() bool { return strings.HasSuffix(string(l), "_TRANSITIVE") }

// Mode says which changes of a subject are allowed.
type Mode string

// The modes. ReadOnly and ReadOnlyOverride refuse all changes of schemas. Import accepts schemas with the IDs that they
// have in another registry, and does not check their compatibility.
const (
	ReadWrite        Mode = "READWRITE"
	ReadOnly         Mode = "READONLY"
	ReadOnlyOverride Mode = "READONLY_OVERRIDE"
	Import           Mode = "IMPORT"
)

func (m Mode) valid() bool {
	return m == ReadWrite || m == ReadOnly || m == ReadOnlyOverride || m == Import
}

// policy is a global setting that each subject can override. The documents are objects with one member.
type policy[T ~string] struct {
	prefix, member string
	otherwise      T
	code, what     string // for the error if a subject does not have the setting
}

var (
	levels = policy[Level]{levelPrefix, "compatibility", LevelBackward, CodeNoSubjectLevel, "compatibility"}
	modes  = policy[Mode]{modePrefix, "mode", ReadWrite, CodeNoSubjectMode, "mode"}
)

// own returns the setting of a subject, or the global one if subject is "". The result is "" if it is not set.
func (p policy[T]) own(s *session, subject string) (T, error) {
	record := map[string]T{}
	_, err := s.load(p.prefix+subject, &record)
	return record[p.member], err
}

// needed is like own, but returns an error if a subject does not have the setting.
func (p policy[T]) needed(s *session, subject string) (T, error) {
	value, err := p.own(s, subject)
	if err == nil && value == "" && subject != "" {
		err = fault.New(fault.NotFound, p.code, "Subject '%s' does not have subject-level %s configured", subject, p.what)
	}
	return value, err
}

// effective returns the setting that applies to a subject.
func (p policy[T]) effective(s *session, subject string) (T, error) {
	value, err := p.own(s, subject)
	if err == nil && value == "" {
		value, err = p.own(s, "")
	}
	return cmp.Or(value, p.otherwise), err
}

// reset removes the setting of a subject, or the global one, and returns the previous value.
func (p policy[T]) reset(ctx context.Context, r *Registry, subject string) (was T, err error) {
	err = r.change(ctx, func(s *session) error {
		value, err := p.needed(s, subject)
		was = cmp.Or(value, p.otherwise)
		if value != "" {
			s.drop(p.prefix + subject)
		}
		return err
	})
	return was, err
}

// effectiveMode returns the mode that applies to a subject. The global mode READONLY_OVERRIDE takes precedence over the
// modes of subjects.
func (s *session) effectiveMode(subject string) (Mode, error) {
	if global, err := modes.own(s, ""); err != nil || global == ReadOnlyOverride {
		return global, err
	}
	return modes.effective(s, subject)
}

// Level returns the level of a subject, or the global one if subject is "". If the subject does not have its own level,
// the result is the global one with fallback, and the error NotFound "subject_compatibility_not_configured" without it.
func (r *Registry) Level(ctx context.Context, subject string, fallback bool) (Level, error) {
	return read(ctx, r, func(s *session) (level Level, err error) {
		if _, err = levels.needed(s, subject); err == nil || fallback && fault.KindOf(err) == fault.NotFound {
			return levels.effective(s, subject)
		}
		return "", err
	})
}

// SetLevel sets the level of a subject, or the global one.
func (r *Registry) SetLevel(ctx context.Context, subject string, level Level) error {
	if !level.valid() {
		return fault.New(fault.Unprocessable, CodeInvalidLevel,
			"Invalid compatibility level. Valid values are NONE, BACKWARD, FORWARD, FULL, BACKWARD_TRANSITIVE, FORWARD_TRANSITIVE, and FULL_TRANSITIVE")
	}
	return r.set(ctx, subject, levelPrefix, map[string]Level{levels.member: level})
}

// ResetLevel removes the level of a subject, or resets the global one to BACKWARD. It returns the previous level.
func (r *Registry) ResetLevel(ctx context.Context, subject string) (was Level, err error) {
	return levels.reset(ctx, r, subject)
}

// Mode is like Level, for the mode. The error code is "subject_mode_not_configured".
func (r *Registry) Mode(ctx context.Context, subject string, fallback bool) (Mode, error) {
	return read(ctx, r, func(s *session) (mode Mode, err error) {
		if _, err = modes.needed(s, subject); err == nil || fallback && fault.KindOf(err) == fault.NotFound {
			return s.effectiveMode(subject)
		}
		return "", err
	})
}

// SetMode sets the mode of a subject, or the global one. The mode IMPORT requires force if there are schemas that are
// not deleted.
func (r *Registry) SetMode(ctx context.Context, subject string, mode Mode, force bool) error {
	if !mode.valid() {
		return fault.New(fault.Unprocessable, CodeInvalidMode,
			"Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE, and IMPORT")
	}
	return r.set(ctx, subject, modePrefix, map[string]Mode{modes.member: mode}, func(s *session) error {
		if mode != Import || force {
			return nil
		}
		names := []string{subject}
		if subject == "" {
			names = s.keys(subjectPrefix)
		}
		for _, name := range names {
			record, err := s.subject(name)
			if err != nil {
				return err
			}
			if len(record.live(false)) > 0 {
				return errNotPermitted("Cannot import since found existing subjects")
			}
		}
		return nil
	})
}

// ResetMode is like ResetLevel, for the mode. The default of the global mode is READWRITE.
func (r *Registry) ResetMode(ctx context.Context, subject string) (was Mode, err error) {
	return modes.reset(ctx, r, subject)
}

// set writes a setting of a subject, or the global one, unless one of the checks returns an error.
func (r *Registry) set(ctx context.Context, subject, prefix string, value any, checks ...func(*session) error) error {
	if subject != "" {
		if err := CheckSubject(subject); err != nil {
			return err
		}
	}
	err := r.change(ctx, func(s *session) error {
		for _, check := range checks {
			if err := check(s); err != nil {
				return err
			}
		}
		if subject != "" {
			if err := s.countSetting(r, prefix, subject); err != nil {
				return err
			}
		}
		s.put(prefix+subject, value)
		return nil
	})
	if err != nil {
		return fmt.Errorf("configure %q: %w", fault.Clip(subject, 80), err)
	}
	return nil
}

// countSetting returns an error if there would be more settings than the maximum number of subjects. This limit is
// necessary because subjects without schemas can also have settings.
func (s *session) countSetting(r *Registry, prefix, subject string) error {
	if s.doc(prefix+subject).Version != 0 {
		return nil
	}
	keys := s.keys(prefix)
	if len(keys) > 0 && keys[0] == "" { // the global one
		keys = keys[1:]
	}
	if len(keys) >= r.limits.Subjects {
		return errQuota("There are already %d subjects with settings, which is the limit", r.limits.Subjects)
	}
	return nil
}
