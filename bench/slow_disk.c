// Preloaded into cairnd by reads.py. While the file CAIRN_SLOW_DISK exists, it models a disk that
// takes 1 ms for a read, and does any number at once. Its page cache reads nothing ahead, and is
// emptied whenever the size of that file changes.

#define _GNU_SOURCE  // NOLINT(*-reserved-identifier,cert-dcl*)
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { k_delay_ns = 1000000, k_second_ns = 1000000000, k_page_bytes = 4096, k_slot_bits = 20 };

static int64_t now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * k_second_ns + now.tv_nsec;
}

// Starts to load the missing pages of a range, and returns when all will be there.
static int64_t load(int file, off_t at, size_t size) {
  static pthread_mutex_t guard = PTHREAD_MUTEX_INITIALIZER;
  static struct {
    uint64_t key;
    int64_t ready_ns;
  } pages[1U << k_slot_bits];
  const char* const path = getenv("CAIRN_SLOW_DISK");  // NOLINT(concurrency-mt-unsafe)
  struct stat control;
  struct stat facts;
  if (path == NULL || stat(path, &control) != 0 || fstat(file, &facts) != 0) return 0;
  const uint64_t mix = 0x9e3779b97f4a7c15U;
  const uint64_t base = (facts.st_ino * mix + (uint64_t)control.st_size) * mix;
  int64_t ready_ns = 0;
  pthread_mutex_lock(&guard);
  for (off_t page = at / k_page_bytes; page * k_page_bytes < at + (off_t)size; ++page) {
    const uint64_t key = (base + (uint64_t)page) * mix;
    const uint64_t slot = key >> (64U - k_slot_bits);
    if (pages[slot].key != key) pages[slot].ready_ns = now_ns() + k_delay_ns;
    pages[slot].key = key;
    if (pages[slot].ready_ns > ready_ns) ready_ns = pages[slot].ready_ns;
  }
  pthread_mutex_unlock(&guard);
  return ready_ns;
}

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc's names are reserved
ssize_t pread(int file, void* to, size_t size, off_t at) {
  const int64_t ready_ns = load(file, at, size);
  const struct timespec ready = {ready_ns / k_second_ns, ready_ns % k_second_ns};
  if (ready_ns > now_ns()) clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &ready, NULL);
  return pread64(file, to, size, at);
}

// The node uses it only with one buffer and RWF_NOWAIT.
ssize_t preadv2(int file, const struct iovec* to, int count, off_t at, int flags) {
  if (load(file, at, to->iov_len) <= now_ns()) return preadv64v2(file, to, count, at, flags);
  errno = EAGAIN;
  return -1;
}

int posix_fadvise(int file, off_t at, off_t size, int advice) {
  if (advice == POSIX_FADV_WILLNEED) load(file, at, (size_t)size);
  return posix_fadvise64(file, at, size, advice);
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
