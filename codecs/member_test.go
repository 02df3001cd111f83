package codecs

import "testing"

func TestMemberErrorNamesThePath(t *testing.T) {
	t.Parallel()
	e := &MemberError{Reason: "it is wrong"}
	if got, want := e.Error(), "the row: it is wrong"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	e = e.Within(Step{Member: "c"}).Within(Step{Index: 2, IsIndex: true}).Within(Step{Member: "odd name"}).Within(Step{Member: "a"})
	if got, want := e.Error(), `field "a[\"odd name\"][2].c": it is wrong`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestIsMemberReason(t *testing.T) {
	t.Parallel()
	if stored := `member "a": it is wrong`; !IsMemberReason(stored) {
		t.Errorf("the reason %s of release 0.7 is not recognized", stored)
	}
	for path, want := range map[string]bool{"": false, "a.b": true} {
		reason := (&MemberError{Path: path, Reason: "it is wrong"}).Error()
		if got := IsMemberReason(reason); got != want {
			t.Errorf("IsMemberReason(%q) = %v, want %v", reason, got, want)
		}
	}
}
