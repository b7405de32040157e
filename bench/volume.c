// Preloaded into cairnd by steady.py. It models the writes of a rented volume: all files share
// CAIRN_VOLUME_BYTES_PER_S, and a sync ends 1 ms after its last byte. Nothing is really synced.

#define _GNU_SOURCE  // NOLINT(*-reserved-identifier,cert-dcl*)
#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { k_latency_ns = 1000000, k_second_ns = 1000000000, k_files_max = 65536 };

static _Atomic int64_t* unsynced_bytes(int file) {
  static _Atomic int64_t by_descriptor[k_files_max];
  return &by_descriptor[(unsigned)file % k_files_max];
}

static int sync_file(int file) {
  static pthread_mutex_t guard = PTHREAD_MUTEX_INITIALIZER;
  static int64_t free_ns;
  const char* const rate = getenv("CAIRN_VOLUME_BYTES_PER_S");  // NOLINT(concurrency-mt-unsafe)
  if (rate == NULL) abort();
  const int64_t busy_ns =
      atomic_exchange(unsynced_bytes(file), 0) * k_second_ns / strtoll(rate, NULL, 10);
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  const int64_t now_ns = now.tv_sec * k_second_ns + now.tv_nsec;
  pthread_mutex_lock(&guard);
  free_ns = (free_ns > now_ns ? free_ns : now_ns) + busy_ns;
  const int64_t end_ns = free_ns + k_latency_ns;
  pthread_mutex_unlock(&guard);
  const struct timespec end = {end_ns / k_second_ns, end_ns % k_second_ns};
  while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL) != 0) {
  }
  return 0;
}

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc's names are reserved
ssize_t pwritev(int file, const struct iovec* from, int count, off_t at) {
  const ssize_t written = pwritev64(file, from, count, at);
  if (written > 0) *unsynced_bytes(file) += written;
  return written;
}

int fdatasync(int file) {
  return sync_file(file);
}

int fsync(int file) {
  return sync_file(file);
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
