package zoneverify

// A Report is the result of a comparison. It is the JSON output of gdn zone verify.
type Report struct {
	Zone    string `json:"zone"`
	Server  string `json:"server"`
	Queries int    `json:"queries"`
	// Matched counts the saved sets whose data is the same at the provider.
	Matched int `json:"matched"`
	// Differences make the comparison fail. Expected and Warnings do not.
	Differences []Finding `json:"differences"`
	Expected    []Finding `json:"expected"`
	Warnings    []Finding `json:"warnings"`
}

// A Finding describes the records of one name and type.
type Finding struct {
	Code     string   `json:"code"`
	Name     string   `json:"name"`
	Type     string   `json:"type"`
	Message  string   `json:"message"`
	Provider []string `json:"provider,omitempty"`
	Guardyn  []string `json:"guardyn,omitempty"`
}

// messages explains each code.
var messages = map[string]string{
	// Differences.
	"only_provider":    "only the provider has it",
	"only_guardyn":     "the provider does not serve it",
	"data_differs":     "the records differ",
	"unanswered":       "could not be compared",
	"alias_no_address": "the alias target has no address, so the name would not resolve",
	// Expected differences.
	"soa":             "nodes generate their own SOA record",
	"apex_ns":         "each provider lists its own name servers",
	"proxied":         "nodes answer with their own addresses; the provider answers with the saved origin",
	"proxied_other":   "nodes answer with their own addresses; the provider's answer is not the saved origin, so check the origin unless the provider proxies the name too",
	"proxied_binding": "the name is proxied, so nodes omit what the saved record says about the origin",
	"alias":           "nodes answer with the current addresses of the alias target, which are not compared",
	"ttl":             "the data is the same, but the TTL differs",
	"txt_split":       "the text is the same, but is split into other strings, which clients join",
	"hidden":          "a delegation or DNAME hides these records, so they are not compared",
	// Warnings.
	"alias_unchecked": "could not resolve the alias target",
	"dnssec_signed": "the provider signs the zone; before you change the name servers, follow gdn dnssec enable --provider-key, " +
		"or remove the DS record and let it expire, or validating resolvers reject the whole domain",
	"ns_unchanged": "the saved NS records are the same as the provider's; make sure that they name your nodes before you change the delegation",
	"ns_missing":   "the zone has no NS records at its apex; add one for each name server in the new delegation",
}
