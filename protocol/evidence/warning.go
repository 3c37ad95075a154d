package evidence

// warningFix suits every front end. It is for the origins of a new site.
const warningFix = "start the server, or correct the address of the site's origin"

// Warnings describes each effect of KindWarning in one line, with its fix.
func Warnings(effects []ImpactEffect) (lines []string) {
	for _, e := range effects {
		switch {
		case e.Kind != KindWarning:
		case e.Cause == CauseFiles, e.Cause == CauseAuth, e.Cause == CauseDNS:
			lines = append(lines, e.Name+": "+e.After)
		default:
			lines = append(lines, e.Name+": "+e.After+"; "+warningFix)
		}
	}
	return lines
}

// DNSWarning returns a warning about the records of a name. topic tells it from the name's other warnings.
func DNSWarning(zone, name, topic, text string) ImpactEffect {
	id := EffectID(KindWarning, zone, name, topic)
	return ImpactEffect{ID: id, Kind: KindWarning, Cause: CauseDNS, Zone: zone, Name: name, Before: topic, After: text}
}

// CodeStrangerAdmitted marks the warning that an authentication service admits a stranger, unless
// it did that at the same place before the change. The Example is the stranger's request.
const CodeStrangerAdmitted = "stranger_admitted"

// CodeOldOriginFails marks an undo that would replace a working origin with one that fails.
const CodeOldOriginFails = "old_origin_fails"

// AdmittedStrangers returns the warnings with CodeStrangerAdmitted. i may be nil.
func AdmittedStrangers(i *Impact) (found []ImpactEffect) {
	if i == nil {
		return nil
	}
	for _, e := range i.Effects {
		if e.Code == CodeStrangerAdmitted {
			found = append(found, e)
		}
	}
	return found
}

// RefusedStranger reports whether the nodes have tested a guard, and it has refused the stranger. i
// may be nil.
func RefusedStranger(i *Impact, zone, guard string) bool {
	if i == nil {
		return false
	}
	item := CoverageItem(i, zone, CoverageAuth, guard)
	return item.refusedStranger()
}
