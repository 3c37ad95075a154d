package console

import "slices"

// zoneTabs groups the pages of a zone by their paths. The first page of a group gives the tab its name.
var zoneTabs = [][]string{
	{"overview", "checks", "settings"},
	{"sites", "origins", "tls", "cache"},
	{"dns"},
	{"rules", "functions"},
	{"traffic", "events"},
	{"history"},
}

// pagesBeside returns the group of a page, or nil.
func pagesBeside(page string) []string {
	for _, group := range zoneTabs {
		if slices.Contains(group, page) {
			return group
		}
	}
	return nil
}
