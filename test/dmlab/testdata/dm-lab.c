// SPDX-License-Identifier: GPL-2.0
/*
 * A target of device-mapper for exchanges: "lab DEVICE". It keeps the pieces of a device
 * on the disk in the opposite order, so that whoever reads past it reads something else.
 */
#include <linux/bio.h>
#include <linux/device-mapper.h>
#include <linux/module.h>

#define PIECE 8 /* sectors */

/* Its version, and the step at which it refuses to serve. Builds differ in these letters. */
static const volatile char lab_build[] = "dm-lab version 1 fails -";
#define VERSION (lab_build[15] - '0')
#define FAILS (lab_build[23])

static int lab_ctr(struct dm_target *ti, unsigned int argc, char **argv)
{
	struct dm_dev *disk;
	int r;

	if (FAILS == 't' || argc != 1) {
		ti->error = "does not take this table";
		return -EINVAL;
	}
	r = dm_get_device(ti, argv[0], dm_table_get_mode(ti->table), &disk);
	if (r) {
		ti->error = "has no such disk";
		return r;
	}
	r = dm_set_target_max_io_len(ti, PIECE);
	if (r) {
		dm_put_device(ti, disk);
		return r;
	}
	ti->private = disk;
	ti->num_flush_bios = 1;
	return 0;
}

static void lab_dtr(struct dm_target *ti)
{
	dm_put_device(ti, ti->private);
}

static int lab_preresume(struct dm_target *ti)
{
	return FAILS == 'r' ? -EIO : 0;
}

static int lab_map(struct dm_target *ti, struct bio *bio)
{
	struct dm_dev *disk = ti->private;
	sector_t at = dm_target_offset(ti, bio->bi_iter.bi_sector);

	bio_set_dev(bio, disk->bdev);
	if (bio_sectors(bio))
		bio->bi_iter.bi_sector = ti->len - PIECE - (at & ~(sector_t)(PIECE - 1)) + (at & (PIECE - 1));
	return DM_MAPIO_REMAPPED;
}

static void lab_status(struct dm_target *ti, status_type_t type, unsigned int flags, char *result, unsigned int max)
{
	struct dm_dev *disk = ti->private;

	if (type == STATUSTYPE_TABLE)
		snprintf(result, max, "%s", disk->name);
	else
		snprintf(result, max, "version %d", VERSION);
}

static int lab_iterate(struct dm_target *ti, iterate_devices_callout_fn fn, void *data)
{
	return fn(ti, ti->private, 0, ti->len, data);
}

static struct target_type lab = {
	.name = "lab",
	.module = THIS_MODULE,
	.ctr = lab_ctr,
	.dtr = lab_dtr,
	.map = lab_map,
	.preresume = lab_preresume,
	.status = lab_status,
	.iterate_devices = lab_iterate,
};

static int __init lab_init(void)
{
	lab.version[0] = VERSION;
	return FAILS == 'l' ? -ENODEV : dm_register_target(&lab);
}

static void __exit lab_exit(void)
{
	dm_unregister_target(&lab);
}

module_init(lab_init);
module_exit(lab_exit);
MODULE_LICENSE("GPL");
MODULE_DESCRIPTION("a target for exchanges in the lab");
