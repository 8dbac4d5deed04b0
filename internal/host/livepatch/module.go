package livepatch

import (
	"errors"
	"fmt"
	"io/fs"

	"golang.org/x/sys/unix"
)

// syscalls are the two that cannot be answered by a tree of files.
type syscalls struct {
	load   func(module []byte) error
	unload func(name string) error
}

func realSyscalls() syscalls {
	return syscalls{
		load:   func(module []byte) error { return unix.InitModule(module, "") },
		unload: func(name string) error { return unix.DeleteModule(name, unix.O_NONBLOCK) },
	}
}

// Load loads a module. For a live patch it returns when the transition has
// begun, not when it is over. The error is a *KernelError.
//
// It uses init_module. SELinux checks finit_module against the type of the file, and lets a
// service load neither a memfd nor a file below /var/lib.
func (k *Kernel) Load(name string, module []byte) error {
	if err := k.syscalls.load(module); err != nil {
		return kernelError("load", name, err)
	}
	return nil
}

// Unload removes a module; a live patch must be disabled first. The error is a *KernelError.
func (k *Kernel) Unload(name string) error {
	if err := k.syscalls.unload(name); err != nil {
		return kernelError("unload", name, err)
	}
	return nil
}

// ErrUnsupported is what an UnsupportedError is.
var ErrUnsupported = errors.New("not supported by this kernel")

// UnsupportedError says what the kernel would need.
type UnsupportedError struct{ Needs string }

func (e *UnsupportedError) Error() string { return "the kernel was built without " + e.Needs }

// Is makes errors.Is(err, ErrUnsupported) true.
func (e *UnsupportedError) Is(target error) bool { return target == ErrUnsupported }

// KernelError is the kernel's refusal of one operation.
type KernelError struct {
	Op    string // load, unload, enable or disable
	Name  string
	Errno unix.Errno
}

func (e *KernelError) Error() string {
	text := fmt.Sprintf("%s %s: %s", e.Op, e.Name, e.Errno.Error())
	if why := e.meaning(); why != "" {
		text += ": " + why
	}
	return text
}

func (e *KernelError) Unwrap() error { return e.Errno }

// Temporary says that the same operation may work a little later.
func (e *KernelError) Temporary() bool {
	switch e.Errno {
	case unix.EBUSY, unix.EAGAIN, unix.EINTR:
		return true
	}
	return false
}

type cause struct {
	op    string
	errno unix.Errno
}

// meanings of errors that a module load and the livepatch core of 6.1 return
// (kernel/module/main.c, kernel/livepatch/core.c).
var meanings = map[cause]string{
	{"load", unix.ENOEXEC}:      "invalid module format; the module was probably built for another kernel",
	{"load", unix.EKEYREJECTED}: "the kernel requires a module signature from a key that it trusts (Secure Boot); rebuild with \"afloat bundle build --sign-key KEY --sign-cert CERT\" and enrol that certificate on the host",
	{"load", unix.ENOKEY}:       "the kernel requires a module signature from a key that it trusts (Secure Boot); rebuild with \"afloat bundle build --sign-key KEY --sign-cert CERT\" and enrol that certificate on the host",
	{"load", unix.EBADMSG}:      "the module's Secure Boot signature is corrupt; rebuild with \"afloat bundle build --sign-key KEY --sign-cert CERT\"",
	{"load", unix.EBUSY}:        "another live patch is in transition",
	{"load", unix.EEXIST}:       "a module with this name is already loaded",
	{"load", unix.EINVAL}:       "a patched function is ambiguous or not traceable, or the patch lacks a livepatch state of the previous one; see dmesg on the host",
	{"load", unix.ENOENT}:       "the module needs a symbol that this kernel does not have; see dmesg on the host",
	{"load", unix.ENOSYS}:       "this kernel cannot apply live patches because it has no reliable stack traces",
	{"load", unix.EPERM}:        "the agent is not root, module loading is disabled, or kernel lockdown (Secure Boot) requires a module built with --sign-key",
	{"load", unix.EACCES}:       "blocked by a security module such as SELinux or AppArmor",
	{"load", unix.ESTALE}:       "other code has changed a function pointer that the patch sets; see dmesg on the host",
	{"load", unix.ENOMEM}:       "not enough memory",
	{"unload", unix.EAGAIN}:     "still in use",
	{"unload", unix.EBUSY}:      "still in use",
	{"unload", unix.ENOENT}:     "no such module",
	{"unload", unix.EPERM}:      "the agent is not root, or module loading is disabled",
	{"disable", unix.EBUSY}:     "another live patch is in transition",
	{"disable", unix.EINVAL}:    "already disabled",
	{"enable", unix.EINVAL}:     "already enabled",
	{"enable", unix.EBUSY}:      "another live patch is in transition",
}

func (e *KernelError) meaning() string { return meanings[cause{e.Op, e.Errno}] }

func kernelError(op, name string, err error) error {
	if errno, ok := errors.AsType[unix.Errno](err); ok {
		return &KernelError{Op: op, Name: name, Errno: errno}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return &KernelError{Op: op, Name: name, Errno: unix.ENOENT}
	}
	return fmt.Errorf("%s %s: %w", op, name, err)
}
