package nodeproto

import (
	"net/netip"
	"slices"
	"strings"
)

// maxAllowListBytes limits the text of reported AllowLists, so that an Ack fits in 64 KiB.
const maxAllowListBytes = 2 << 10

// AllowLists holds what a node's administrator lets sites use. A control plane cannot change it.
type AllowLists struct {
	Origins []netip.Prefix `json:"origins" doc:"The private ranges that origins may use."`
	Files   []string       `json:"files" doc:"The directories in which sites may serve files and use Unix sockets."`
}

// ReportAllowLists returns the value for Build.Allows, which is nil if the lists are too long.
func ReportAllowLists(origins []netip.Prefix, files []string) *AllowLists {
	if len(FormatRanges(origins))+len(strings.Join(files, ",")) > maxAllowListBytes {
		return nil
	}
	return &AllowLists{Origins: origins, Files: files}
}

// FormatRanges returns the value of GUARDYN_ALLOWED_ORIGINS that allows the ranges and the addresses.
func FormatRanges(ranges []netip.Prefix, addresses ...netip.Addr) string {
	var entries []string
	for _, p := range ranges {
		if p.IsSingleIP() {
			entries = append(entries, p.Addr().String())
		} else {
			entries = append(entries, p.String())
		}
	}
	for _, a := range addresses {
		if !slices.Contains(entries, a.String()) {
			entries = append(entries, a.String())
		}
	}
	return strings.Join(entries, ",")
}
