/* SPDX-License-Identifier: GPL-2.0 OR Apache-2.0 */
/*
 * kpatch-macros.h - lets patches that were written for kpatch-build say the same to "afloat build"
 *
 * Each macro stands for what afloat-patch.h has for it, with the semicolon that some patches
 * leave to it. New patches use afloat-patch.h itself.
 */
#ifndef AFLOAT_KPATCH_MACROS_H
#define AFLOAT_KPATCH_MACROS_H

#include "afloat-patch.h"

typedef struct klp_object patch_object;

#define KPATCH_PRE_PATCH_CALLBACK(function) AFLOAT_CALLBACKS(.pre_patch = (function));
#define KPATCH_POST_PATCH_CALLBACK(function) AFLOAT_CALLBACKS(.post_patch = (function));
#define KPATCH_PRE_UNPATCH_CALLBACK(function) AFLOAT_CALLBACKS(.pre_unpatch = (function));
#define KPATCH_POST_UNPATCH_CALLBACK(function) AFLOAT_CALLBACKS(.post_unpatch = (function));

#define KPATCH_IGNORE_SECTION(section) AFLOAT_IGNORE_SECTION(section, "KPATCH_IGNORE_SECTION");
#define KPATCH_IGNORE_FUNCTION(function) AFLOAT_IGNORE_FUNCTION(function, "KPATCH_IGNORE_FUNCTION");

/* The kernel itself sees to it that no task is in a function while that is replaced. */
#define KPATCH_FORCE_UNSAFE(function) _Static_assert(sizeof(&(function)) > 0, "names a function");

/* Messages and static calls need nothing special. */
#define KPATCH_PRINTK(format, ...) printk(format, ##__VA_ARGS__)
#define KPATCH_STATIC_CALL(name) static_call(name)

#endif
