// Preloaded into cairnd by steady.py. It models a rented volume, whose reads and syncs share one
// rate. Nothing is really synced. Reads that may wait find nothing cached.

#define _GNU_SOURCE  // NOLINT(*-reserved-identifier,cert-dcl*)
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { k_second_ns = 1000000000, k_files_max = 65536 };

/// The file that CAIRN_VOLUME names. The script changes it while the node runs.
struct volume {
  _Atomic int64_t bytes_per_s;  // 0: nothing waits
  _Atomic int64_t latency_ns;   // after the last byte
  _Atomic int64_t stall_ns;     // at the start of each second
  _Atomic int64_t done_bytes;   // for the script
};

static struct volume* settings(void) {
  static struct volume* _Atomic mapped;
  if (mapped != NULL) return mapped;
  const char* const path = getenv("CAIRN_VOLUME");  // NOLINT(concurrency-mt-unsafe)
  if (path == NULL) abort();
  const int file = open(path, O_RDWR | O_CLOEXEC);
  void* const found =
      mmap(NULL, sizeof(struct volume), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (found == MAP_FAILED) abort();
  close(file);
  return mapped = found;
}

/// Queues the bytes, and returns when they will be done.
static int64_t submit(int64_t bytes) {
  static pthread_mutex_t guard = PTHREAD_MUTEX_INITIALIZER;
  static int64_t free_ns;
  const int64_t rate = settings()->bytes_per_s;
  if (rate == 0) return 0;
  settings()->done_bytes += bytes;
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  const int64_t stall_ns = settings()->stall_ns;
  const int64_t start_ns =
      now.tv_sec * k_second_ns + (now.tv_nsec > stall_ns ? now.tv_nsec : stall_ns);
  pthread_mutex_lock(&guard);
  free_ns = (free_ns > start_ns ? free_ns : start_ns) + bytes * k_second_ns / rate;
  const int64_t end_ns = free_ns + settings()->latency_ns;
  pthread_mutex_unlock(&guard);
  return end_ns;
}

static int wait_until(int64_t end_ns) {
  const struct timespec end = {end_ns / k_second_ns, end_ns % k_second_ns};
  while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL) != 0) {
  }
  return 0;
}

static _Atomic int64_t* unsynced_bytes(int file) {
  static _Atomic int64_t by_descriptor[k_files_max];
  return &by_descriptor[(unsigned)file % k_files_max];
}

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc's names are reserved
ssize_t pwritev(int file, const struct iovec* from, int count, off_t at) {
  const ssize_t written = pwritev64(file, from, count, at);
  if (written > 0) *unsynced_bytes(file) += written;
  return written;
}

ssize_t pread(int file, void* to, size_t size, off_t at) {
  const ssize_t got = pread64(file, to, size, at);
  if (got > 0) wait_until(submit(got));
  return got;
}

int posix_fadvise(int file, off_t at, off_t size, int advice) {
  if (advice == POSIX_FADV_WILLNEED) submit(size);
  return advice == POSIX_FADV_DONTNEED ? 0 : posix_fadvise64(file, at, size, advice);
}

int fdatasync(int file) {
  return wait_until(submit(atomic_exchange(unsynced_bytes(file), 0)));
}

int fsync(int file) {
  return fdatasync(file);
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
