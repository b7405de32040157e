// Preloaded into cairnd by the soak test, to tell a leak from fragmentation. Every two seconds, it writes three of
// malloc's figures to the file named by CAIRN_HEAP_FILE: the bytes that are in use in the heaps, free in the heaps, and
// in separately mapped blocks. Each has 64 bits, in native byte order.

#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

static int heap_file;

static void* report_heap(void* unused) {
  for (;;) {
    const struct mallinfo2 heap = mallinfo2();
    const uint64_t figures[] = {heap.uordblks, heap.fordblks, heap.hblkhd};
    if (pwrite(heap_file, figures, sizeof figures, 0) < 0) return unused;
    usleep(2000000);
  }
}

__attribute__((constructor)) static void start_reporting(void) {
  const char* path = getenv("CAIRN_HEAP_FILE");  // NOLINT(concurrency-mt-unsafe): no other thread runs yet
  if (path == NULL) abort();
  heap_file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
  if (heap_file < 0) abort();
  // The thread inherits this mask, so it never receives a signal that the node waits for.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  pthread_t thread = 0;
  if (pthread_create(&thread, NULL, report_heap, NULL) != 0) abort();
  pthread_sigmask(SIG_SETMASK, &before, NULL);
}
