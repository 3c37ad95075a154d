package traffic

// Programs can reach these types through the released method probe.Traffic.Samples.

// needList is the type of Response.Needs. It is always empty, which means that the needs are unknown.
type needList string

type needKind byte

// Sources returns nil, as it always has for a body that was not scanned.
func (needList) Sources(needKind) []string { return nil }
