package lifetime

import (
	"strings"
	"testing"
)

const harmless = `
static int connect(struct sock *sk)
{
	struct dev *dev = dev_get(sk);
	if (!dev)
		return -ENODEV;
	if (sk->dead) {
		return -EPIPE;
	}
	dev_put(dev);
	return 0;
}

static int work(struct sock *sk)
{
	send(sk);
	return 0;
}

static int number(struct idr *idr, void *p)
{
	int id = ida_alloc_max(&ids, MOST - 1, GFP_KERNEL);
	return idr_alloc(idr, p, 0, 0, GFP_KERNEL);
}

static void release(struct hdev *hdev)
{
	ida_free(&ids, hdev->id);
}

static int probe(struct dev *dev)
{
	setup(dev);
	return 0;
}

static int open(struct dev *dev)
{
	if (!dev->udev)
		return -ENODEV;
	return 0;
}

static void destroy_tcp(struct sock *sk)
{
	allocated_dec(sk);
}

static void destroy(struct sock *sk)
{
	sk->prot->destroy(sk);
}

static struct proto tcp = {
	.destroy = destroy_tcp,
};
`

// Ordinary fixes that only look like what outlives a switch.
func TestHarmless(t *testing.T) {
	for what, swap := range map[string][]string{
		"two balanced fixes":       {"return -EPIPE;", "dev_put(dev);\n		return -EPIPE;", "send(sk);", "dev_get(sk);\n	send(sk);\n	dev_put(sk->dev);"},
		"numbers from 1 on":        {"p, 0, 0,", "p, 1, INT_MAX,", "MOST - 1", "MOST - 2", "hdev->id", "hdev->id & 0xffff"},
		"a flag that must be away": {"setup(dev);", "set_bit(DEV_PROBING, &dev->flags);\n	setup(dev);\n	clear_bit(DEV_PROBING, &dev->flags);", "if (!dev->udev)", "if (!dev->udev || test_bit(DEV_PROBING, &dev->flags))"},
		"by the caller":            {"	allocated_dec(sk);\n", "", "sk->prot->destroy(sk);", "sk->prot->destroy(sk);\n	allocated_dec(sk);"},
	} {
		found, _ := Compare(Read([]File{{"a.c", harmless, strings.NewReplacer(swap...).Replace(harmless)}}))
		for _, f := range found {
			t.Errorf("%s: %s: %s", what, f.Function, f.Why)
		}
	}
}
