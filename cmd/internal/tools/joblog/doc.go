// Package joblog reads the whole log of a job for `fleetctl doctor`, and says what to do about its failure. Package
// outcome reads one error. This one decides which error ended the job, and what the lines around it add: other ranks,
// a run that went on, or a missing GPU. It is a pure function of the text.
//
// Start reading at ReadLog, and then Advise.
package joblog
