/* Uses one kernel subsystem as an ordinary program would, and checks the results. */
#define _GNU_SOURCE
#include <errno.h>
#include <linux/if_alg.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define CHECK(ok) do { if (!(ok)) { perror(#ok); exit(1); } } while (0)

static void *wait_briefly(void *lock)
{
	struct timespec until;

	CHECK(clock_gettime(CLOCK_REALTIME, &until) == 0);
	until.tv_sec++;
	CHECK(pthread_mutex_timedlock(lock, &until) == ETIMEDOUT);
	return NULL;
}

/* A thread times out on a priority-inheritance mutex, which stays usable. */
static void use_mutex(void)
{
	pthread_mutexattr_t attr;
	pthread_mutex_t lock;
	pthread_t waiter;

	CHECK(pthread_mutexattr_init(&attr) == 0);
	CHECK(pthread_mutexattr_setprotocol(&attr, PTHREAD_PRIO_INHERIT) == 0);
	CHECK(pthread_mutex_init(&lock, &attr) == 0);
	CHECK(pthread_mutex_lock(&lock) == 0);
	CHECK(pthread_create(&waiter, NULL, wait_briefly, &lock) == 0);
	CHECK(pthread_join(waiter, NULL) == 0);
	CHECK(pthread_mutex_unlock(&lock) == 0);
	CHECK(pthread_mutex_trylock(&lock) == 0);
}

/* Runs one cipher operation with the default IV of zeros, and compares its output. */
static void cipher(int fd, int op, const char *in, int in_size, const char *want, int want_size)
{
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof op)] = {0};
	struct iovec iov = {(void *)in, in_size};
	struct msghdr msg = {.msg_iov = &iov, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
	struct cmsghdr *c = CMSG_FIRSTHDR(&msg);
	char out[32];

	c->cmsg_level = SOL_ALG;
	c->cmsg_type = ALG_SET_OP;
	c->cmsg_len = CMSG_LEN(sizeof op);
	memcpy(CMSG_DATA(c), &op, sizeof op);
	CHECK(sendmsg(fd, &msg, 0) == in_size);
	CHECK(read(fd, out, want_size) == want_size);
	CHECK(memcmp(out, want, want_size) == 0);
}

/* Encrypts and decrypts a block of zeros with AES-GCM and a key of zeros. */
static void use_aead(void)
{
	static const char zeros[16], sealed[] =
		"\x03\x88\xda\xce\x60\xb6\xa3\x92\xf3\x28\xc2\xb9\x71\xb2\xfe\x78"
		"\xab\x6e\x47\xd4\x2c\xec\x13\xbd\xf5\x3a\x67\xb2\x12\x57\xbd\xdf";
	struct sockaddr_alg name = {.salg_family = AF_ALG, .salg_type = "aead", .salg_name = "gcm(aes)"};
	int fd, alg = socket(AF_ALG, SOCK_SEQPACKET, 0);

	CHECK(bind(alg, (struct sockaddr *)&name, sizeof name) == 0);
	CHECK(setsockopt(alg, SOL_ALG, ALG_SET_KEY, zeros, 16) == 0);
	CHECK((fd = accept(alg, NULL, NULL)) >= 0);
	cipher(fd, ALG_OP_ENCRYPT, zeros, 16, sealed, 32);
	cipher(fd, ALG_OP_DECRYPT, sealed, 32, zeros, 16);
}

/* A pipe is reported as readable until it is removed from the epoll set. */
static void use_epoll(void)
{
	struct epoll_event event = {.events = EPOLLIN};
	int ends[2], set = epoll_create1(0);

	CHECK(pipe(ends) == 0);
	CHECK(epoll_ctl(set, EPOLL_CTL_ADD, ends[0], &event) == 0);
	CHECK(write(ends[1], "x", 1) == 1);
	CHECK(epoll_wait(set, &event, 1, 0) == 1);
	CHECK(epoll_ctl(set, EPOLL_CTL_DEL, ends[0], NULL) == 0);
	CHECK(epoll_wait(set, &event, 1, 0) == 0);
}

int main(int argc, char **argv)
{
	const char *name = argc == 2 ? argv[1] : "";

	if (strcmp(name, "mutex") == 0) {
		use_mutex();
	} else if (strcmp(name, "aead") == 0) {
		use_aead();
	} else if (strcmp(name, "epoll") == 0) {
		use_epoll();
	} else {
		fputs("usage: use mutex|aead|epoll\n", stderr);
		return 2;
	}
	return 0;
}
