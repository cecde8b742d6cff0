// # The invariants
//
// The random histories check these rules after every step, and a failure names one by its number. They hold the
// fleet's answers against its stored runs. Package oracle checks what stored runs cannot show.
//
//  1. No quota or formula lies below a run that counts.
//  2. Cancelling a sweep lowers no answer, and nor does a rerun that fails before its recording.
//  3. At each size with a run or a stored need, a formula covers the need, and a fresh fit the quota.
//  4. A run's excess raises the unswept sizes up to the next swept ones.
//  5. A size that does not fit the card costs no answer between smaller sizes that ran.
//  6. An answer is at least each part's, and has each part's warnings.
//  7. A trusted size is vouched for, and a run that passes takes that away from none.
//  8. The same cells give the same fit, whatever terms were served before.
//  9. A pin is called too low if, and only if, one of its sizes is known to need more.
//  10. All coordinators of one release serve the same formulas, without reading a trace.
//  11. A revision's terms never change.
//
// A run counts until it is retired. A need is what one size is known to require, and a formula is stored with those
// that lie closest to it. An excess is what a run took beyond the one that its cell's result comes from. A part is
// one of the drivers, versions of torch and versions of the job that an answer must cover. The runs vouch for a
// size if it has run, or lies between sizes that have and check runs reach that far. docs/design.md shows where
// each is decided.
package histories
