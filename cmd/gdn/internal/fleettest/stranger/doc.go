// Package stranger tests that Guardyn never opens a protected page by itself. People give random
// commands to a simulated fleet, while a stranger and a signed-in visitor request every page.
//
// The test has its own model of what protects a page. It must not use the product's packages
// exposure and decision, or it would share their mistakes.
package stranger
