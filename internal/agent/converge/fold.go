package converge

import (
	"errors"
	"fmt"
)

// ErrImpossible says that a record cannot follow the journal before it.
var ErrImpossible = errors.New("inconsistent journal record")

// Fold adds one record. It never changes j's slices in place. On an error,
// which wraps ErrImpossible, the returned journal is j.
func (j Journal) Fold(r Record) (Journal, error) {
	err := j.Add(&r)
	return j, err
}

// Add is Fold in place. On an error, j is unchanged.
func (j *Journal) Add(r *Record) error {
	fold, known := folds[r.Kind]
	if !known {
		return fmt.Errorf("%w: unknown kind %q", ErrImpossible, r.Kind)
	}
	if r.Boot == "" {
		return fmt.Errorf("%w: %s record has no boot ID", ErrImpossible, r.Kind)
	}
	if r.Kind != RecordBoot && r.Boot != j.Boot {
		return fmt.Errorf("%w: %s record is for boot %s, but the current boot is %s", ErrImpossible, r.Kind, r.Boot, j.Boot)
	}
	if err := fold(j, *r); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrImpossible, r.Kind, err)
	}
	j.StartTimes = j.StartTimes.at(r)
	return nil
}

// folds change the journal only if they return no error.
var folds = map[RecordKind]func(*Journal, Record) error{
	RecordBoot:      foldBoot,
	RecordShutdown:  func(j *Journal, _ Record) error { j.Ended = true; return nil },
	RecordResumed:   func(j *Journal, _ Record) error { j.Ended = false; return nil },
	RecordDesired:   foldDesired,
	RecordLocal:     foldLocal,
	RecordIntent:    foldIntent,
	RecordLoaded:    foldLoaded,
	RecordFailed:    foldFailed,
	RecordApplied:   foldApplied,
	RecordProven:    foldProven,
	RecordStalled:   onCopy(foldStalled),
	RecordRemoving:  onCopy(foldRemoving),
	RecordRemoved:   onCopy(foldRemoved),
	RecordReached:   foldReached,
	RecordCrash:     func(j *Journal, r Record) error { *j = j.vendorAfterCrash(r).withCrash(r); return nil },
	RecordLeaving:   foldLeaving,
	RecordEntering:  onCopy(foldEntering),
	RecordEntered:   onCopy(foldEntered),
	RecordBegun:     onCopy(foldBegun),
	RecordActed:     onCopy(foldActed),
	RecordUnmet:     onCopy(foldUnmet),
	RecordReturning: onCopy(foldReturning),
	RecordListed:    onCopy(foldListed),
	RecordAnew:      foldAnew,

	RecordUpdateBegun: onCopy(foldUpdateBegun),
	RecordUpdate:      onCopy(foldUpdate),
	RecordVendorBegun: onCopy(foldVendorBegun),
	RecordVendor:      onCopy(foldVendor),
	RecordLocalOrder:  onCopy(foldLocalOrder),
	RecordLocalEnd:    onCopy(foldLocalEnd),
}

// foldAnew with Clean set is for a copied journal. The boot in it did not crash; it went on elsewhere.
func foldAnew(j *Journal, r Record) error {
	j.Anew = true
	if r.Clean {
		j.Crashes, j.Doubt, j.Ended = nil, nil, true
	}
	return nil
}

// onCopy runs a fold on a copy of the journal, and keeps the result unless it fails.
func onCopy(fold func(Journal, Record) (Journal, error)) func(*Journal, Record) error {
	return func(j *Journal, r Record) error {
		next, err := fold(*j, r)
		if err == nil {
			*j = next
		}
		return err
	}
}
