// Package diff compares two sweeps. Its report says which caps and reserves to change, and its statistics say
// which cells and terms changed by more than a margin.
//
// It is pure, so that a coordinator and fleetctl without a fleet come to the same verdict. It refuses to mix
// kinds of quota, steps and stacks. It also refuses to mix origins, except for a forecast, which compares real
// cards with a virtual one.
//
// Start reading at Sweeps, then Report and Document.
package diff
