package balancer

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

// OriginURL returns the normal form of an origin's URL.
func OriginURL(o zone.Origin) string {
	return string(cmp.Or(o.Scheme, zone.SchemeHTTP)) + "://" + o.Address
}

// Numbered sorts origins by URL, removes duplicates and names the rest. It modifies its argument.
func Numbered(origins []zone.Origin) []zone.Origin {
	slices.SortFunc(origins, func(a, b zone.Origin) int { return strings.Compare(OriginURL(a), OriginURL(b)) })
	origins = slices.CompactFunc(origins, func(a, b zone.Origin) bool { return OriginURL(a) == OriginURL(b) })
	for i := range origins {
		origins[i].Name = originName(i + 1)
	}
	return origins
}

// IsNumbered reports whether o has a name that Numbered gives, and that it may give to another origin.
func IsNumbered(o zone.Origin) bool {
	n, err := strconv.Atoi(strings.TrimPrefix(o.Name, "origin-"))
	return err == nil && o.Name == originName(n)
}

// AppendOrigin adds o to origins. If its name is taken, it gets the first free number.
func AppendOrigin(origins []zone.Origin, o zone.Origin) []zone.Origin {
	for n := 1; slices.ContainsFunc(origins, func(other zone.Origin) bool { return other.Name == o.Name }); n++ {
		o.Name = originName(n)
	}
	return append(origins, o)
}

func originName(n int) string { return fmt.Sprintf("origin-%02d", n) }
