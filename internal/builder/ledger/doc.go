// Package ledger accounts for a patch. It finds, by a way of its own, in what the
// objects differ before and after the patch, and says of each difference what
// became of it in the finished live patch. A difference that nothing explains is a
// mistake of the builder, and refuses the build.
//
// Nothing here uses the pairing, the verdicts or the carrying of package elfdiff,
// so that a mistake there cannot hide: things are told apart by name, compared by
// their bytes and by the names of what they refer to, and looked for in the bytes
// of the linked module.
package ledger
