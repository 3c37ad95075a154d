package zone

// ID is a zone's permanent identifier: a lower-case, 36-character UUID (RFC 9562 §4). The control
// plane issues version 7 UUIDs, so IDs sort by creation time.
type ID string

// Zone is a domain's saved DNS and HTTP configuration. [Zone.Served] returns the form used in
// snapshots. Nil and empty collections are equivalent and encode identically.
type Zone struct {
	ID            ID                    `json:"id"`
	Name          Name                  `json:"name"`
	Records       []Record              `json:"records,omitempty"`
	Rulesets      map[Phase][]Rule      `json:"rulesets,omitempty"`
	Lists         map[string]List       `json:"lists,omitempty"`
	Pools         map[string]Pool       `json:"pools,omitempty"`
	LoadBalancers map[Name]LoadBalancer `json:"load_balancers,omitempty"`
	CachePolicy   CachePolicy           `json:"cache_policy,omitzero"`
	TLSHosts      map[Name]TLSHost      `json:"tls_hosts,omitempty"`
	Functions     map[string]Function   `json:"functions,omitempty"`
	Settings      Settings              `json:"settings,omitzero"`
	Ceilings      Ceilings              `json:"ceilings,omitzero"`
}
