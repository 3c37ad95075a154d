package evidence

import (
	"fmt"
	"slices"
	"testing"
)

func TestFailureOnOneNodeLeadsTheMergedList(t *testing.T) {
	entry := func(source ListSource, subject string, result ListResult) ListEntry {
		return ListEntry{Source: source, Subject: subject, Result: result, Detail: string(result)}
	}
	report := MergeLists("example.com", [][]ListEntry{
		{entry(SourceDeclared, "a", ListNotRun), entry(SourceLearned, "b", ListPassed), entry(SourceLearned, "c", ListNotRun)},
		{entry(SourceDeclared, "a", ListPassed), entry(SourceAsset, "d", ListPassed), entry(SourceLearned, "b", ListFailed)},
		{entry(SourceLearned, "b", ListPassed)},
	})
	var got []string
	for _, i := range report.Items {
		got = append(got, fmt.Sprintf("%s %s %s %d/%d", i.Subject, i.Result, i.Detail, i.Failed, i.Ran))
	}
	want := []string{"b failed failed 1/3", "a passed passed 0/1", "d passed passed 0/1", "c not_run not_run 0/0"}
	if !slices.Equal(got, want) || report.Nodes != 3 {
		t.Errorf("%d nodes report %q, want %q", report.Nodes, got, want)
	}
}

func TestMergedListKeepsFailuresWithinItsLimit(t *testing.T) {
	var passing []ListEntry
	for i := range MaxListEntries {
		passing = append(passing, ListEntry{Source: SourceLearned, Subject: fmt.Sprint(i), Result: ListPassed})
	}
	report := MergeLists("example.com", [][]ListEntry{passing, {{Source: SourceLearned, Subject: "last", Result: ListFailed}}})
	if len(report.Items) != MaxListEntries || report.Omitted != 1 || report.Items[0].Subject != "last" {
		t.Errorf("%d items, %d omitted, first %+v", len(report.Items), report.Omitted, report.Items[0])
	}
}
