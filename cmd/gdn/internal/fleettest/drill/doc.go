// Package drill tests the safe path by publishing ordinary and harmful changes to a simulated fleet
// under seeded traffic. It has only tests, which "make drills" runs in full.
package drill
