/*
 * Intercepts a member's system calls (LD_PRELOAD) to inject faults:
 *
 * - Power loss. Every write to a file of the data directory that is not yet durable is noted with what it replaces. A
 *   sync of the file drops its notes. After a SIGKILL the notes that are left are what a machine without power would have
 *   lost: test/kit/chaos/shim/undo.ts takes it back. A write to a file that is opened with O_DSYNC is durable when it
 *   returns, so it is held back before it is made, and dies with the process.
 * - A slow disk: each sync, and each such write, waits first.
 * - A failing disk: each sync, and each such write, fails, and makes nothing durable.
 * - A jump of the wall clock; the monotonic clock goes on, as it does when a clock is set.
 *
 * ROLLCALL_FAULTS names a directory with the file `control` (struct control below, shared with the test) and the notes,
 * one file for each file that has any, named after its inode. Directories themselves are taken for durable.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

/* Little-endian, as test/kit/chaos/shim/control.ts writes and reads it. */
struct control {
  _Atomic int64_t sync_delay_us; /* read here */
  _Atomic int64_t clock_offset_ms;
  _Atomic int64_t is_noting;
  _Atomic int64_t syncs_delayed; /* counted here */
  _Atomic int64_t clocks_moved;
  _Atomic int64_t writes_noted;
  _Atomic int64_t writes_held; /* durable writes now in flight */
  _Atomic int64_t dies_writing; /* read here: cut the power during the next durable write */
  _Atomic int64_t syncs_fail;   /* read here */
  _Atomic int64_t syncs_failed; /* counted here */
};

/* Header of an undo record, which saves the old bytes at an offset and the old file size. */
struct note {
  int64_t offset;
  int64_t length;
  int64_t file_size;
};

enum kind { OTHER, NOTED, DURABLE_WHEN_WRITTEN };

static struct control *control;
static struct control idle;
static char directory[512];
static const char *data;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static ssize_t (*real_write)(int, const void *, size_t);
static ssize_t (*real_pwrite)(int, const void *, size_t, off_t);
static ssize_t (*real_pwritev)(int, const struct iovec *, int, off_t);
static ssize_t (*real_writev)(int, const struct iovec *, int);
static int (*real_fsync)(int);
static int (*real_fdatasync)(int);
static int (*real_ftruncate)(int, off_t);
static int (*real_clock_gettime)(clockid_t, struct timespec *);
static int (*real_gettimeofday)(struct timeval *, void *);

#define REAL(name) (real_##name = (__typeof__(real_##name))dlsym(RTLD_NEXT, #name))

__attribute__((constructor)) static void begin(void) {
  REAL(write), REAL(pwrite), REAL(pwritev), REAL(writev), REAL(fsync), REAL(fdatasync), REAL(ftruncate);
  REAL(clock_gettime), REAL(gettimeofday);
  control = &idle;
  data = getenv("ROLLCALL_FAULTS_DATA");
  const char *given = getenv("ROLLCALL_FAULTS");
  if (given == NULL || strlen(given) > sizeof directory - 32) return;
  strcpy(directory, given);
  char path[600];
  snprintf(path, sizeof path, "%s/control", directory);
  int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0666);
  if (fd < 0 || real_ftruncate(fd, sizeof(struct control)) != 0) {
    fprintf(stderr, "the faults' control file %s cannot be used: %s\n", path, strerror(errno));
    abort();
  }
  void *mapped = mmap(NULL, sizeof(struct control), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (mapped == MAP_FAILED) abort();
  control = mapped;
  control->writes_held = 0;
  close(fd);
}

/* Looked up each time: libuv closes files by a system call of its own, and a descriptor may be another file by now. */
static enum kind kind_of(int fd) {
  struct stat stat;
  char link[64], path[1024];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  if (fstat(fd, &stat) != 0 || !S_ISREG(stat.st_mode)) return OTHER;
  ssize_t length = readlink(link, path, sizeof path - 1);
  if (length <= 0 || data == NULL) return OTHER;
  path[length] = 0;
  if (strncmp(path, data, strlen(data)) != 0) return OTHER;
  return (fcntl(fd, F_GETFL) & O_DSYNC) ? DURABLE_WHEN_WRITTEN : NOTED;
}

static void wait_for_disk(void) {
  int64_t us = control->sync_delay_us;
  if (us <= 0) return;
  control->syncs_delayed++;
  struct timespec rest = {us / 1000000, us % 1000000 * 1000};
  nanosleep(&rest, NULL);
}

static void path_of_note(int fd, char *path, size_t size) {
  struct stat stat;
  fstat(fd, &stat);
  snprintf(path, size, "%s/%llu.note", directory, (unsigned long long)stat.st_ino);
}

/* Appends the current bytes of [offset, offset + length) to the file's undo log. The caller holds the lock. */
static void note(int fd, off_t offset, size_t length) {
  struct stat stat;
  char path[600];
  if (fstat(fd, &stat) != 0) return;
  size_t rest = offset >= stat.st_size ? 0 : (size_t)(stat.st_size - offset);
  size_t kept = rest < length ? rest : length;
  char *bytes = malloc(sizeof(struct note) + kept);
  if (bytes == NULL) abort();
  /* The descriptor may be open for writing alone. */
  char link[64];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  int reader = kept == 0 ? -1 : open(link, O_RDONLY | O_CLOEXEC);
  ssize_t got = reader < 0 ? 0 : pread(reader, bytes + sizeof(struct note), kept, offset);
  if (reader >= 0) close(reader);
  struct note head = {offset, got < 0 ? 0 : got, stat.st_size};
  memcpy(bytes, &head, sizeof head);
  path_of_note(fd, path, sizeof path);
  int notes = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666);
  if (notes < 0 || real_write(notes, bytes, sizeof head + head.length) != (ssize_t)(sizeof head + head.length)) abort();
  close(notes);
  free(bytes);
  control->writes_noted++;
}

static int fails(void) {
  if (!control->syncs_fail) return 0;
  control->syncs_failed++;
  errno = EIO;
  return 1;
}

/* Returns 1 if the write is held until it is durable, or -1 if it must fail. Pass the result to after_write. */
static int before_write(int fd, off_t offset, size_t length) {
  enum kind kind = kind_of(fd);
  if (kind == DURABLE_WHEN_WRITTEN) {
    control->writes_held++;
    wait_for_disk();
    /* Exit directly: PID 1 in a container ignores signals that it sends to itself. */
    if (control->dies_writing) _exit(137);
    if (!fails()) return 1;
    control->writes_held--;
    return -1;
  }
  if (kind != NOTED || !control->is_noting) return 0;
  pthread_mutex_lock(&lock);
  struct stat stat;
  if (offset < 0) {
    int appends = (fcntl(fd, F_GETFL) & O_APPEND) && fstat(fd, &stat) == 0;
    offset = appends ? stat.st_size : lseek(fd, 0, SEEK_CUR);
  }
  note(fd, offset, length);
  pthread_mutex_unlock(&lock);
  return 0;
}

static ssize_t after_write(int held, ssize_t result) {
  control->writes_held -= held;
  return result;
}

static size_t total(const struct iovec *parts, int count) {
  size_t sum = 0;
  for (int i = 0; i < count; i++) sum += parts[i].iov_len;
  return sum;
}

ssize_t write(int fd, const void *bytes, size_t length) {
  int held = before_write(fd, -1, length);
  return held < 0 ? -1 : after_write(held, real_write(fd, bytes, length));
}

ssize_t writev(int fd, const struct iovec *parts, int count) {
  int held = before_write(fd, -1, total(parts, count));
  return held < 0 ? -1 : after_write(held, real_writev(fd, parts, count));
}

ssize_t pwrite(int fd, const void *bytes, size_t length, off_t offset) {
  int held = before_write(fd, offset, length);
  return held < 0 ? -1 : after_write(held, real_pwrite(fd, bytes, length, offset));
}

ssize_t pwrite64(int fd, const void *bytes, size_t length, off_t offset) { return pwrite(fd, bytes, length, offset); }

ssize_t pwritev(int fd, const struct iovec *parts, int count, off_t offset) {
  int held = before_write(fd, offset, total(parts, count));
  return held < 0 ? -1 : after_write(held, real_pwritev(fd, parts, count, offset));
}

ssize_t pwritev64(int fd, const struct iovec *parts, int count, off_t offset) {
  return pwritev(fd, parts, count, offset);
}

int ftruncate(int fd, off_t length) {
  struct stat stat;
  if (kind_of(fd) == NOTED && control->is_noting && fstat(fd, &stat) == 0) {
    pthread_mutex_lock(&lock);
    note(fd, length < stat.st_size ? length : stat.st_size, length < stat.st_size ? stat.st_size - length : 0);
    pthread_mutex_unlock(&lock);
  }
  return real_ftruncate(fd, length);
}

int ftruncate64(int fd, off_t length) { return ftruncate(fd, length); }

/* Earlier writes are durable once the sync returns. Concurrent writes are treated as durable too. */
static int synced(int fd, int (*sync)(int)) {
  enum kind kind = kind_of(fd);
  if (kind != OTHER) wait_for_disk();
  if (kind != OTHER && fails()) return -1;
  int result = sync(fd);
  if (kind == NOTED && result == 0) {
    char path[600];
    pthread_mutex_lock(&lock);
    path_of_note(fd, path, sizeof path);
    unlink(path);
    pthread_mutex_unlock(&lock);
  }
  return result;
}

int fsync(int fd) { return synced(fd, real_fsync); }
int fdatasync(int fd) { return synced(fd, real_fdatasync); }

int clock_gettime(clockid_t clock, struct timespec *now) {
  int result = real_clock_gettime(clock, now);
  int64_t ms = control == NULL ? 0 : control->clock_offset_ms;
  if (result != 0 || ms == 0 || (clock != CLOCK_REALTIME && clock != CLOCK_REALTIME_COARSE)) return result;
  control->clocks_moved++;
  int64_t ns = now->tv_nsec + ms % 1000 * 1000000;
  now->tv_sec += ms / 1000 + (ns < 0 ? -1 : ns / 1000000000);
  now->tv_nsec = ns < 0 ? ns + 1000000000 : ns % 1000000000;
  return result;
}

int gettimeofday(struct timeval *now, void *zone) {
  struct timespec precise;
  int result = real_gettimeofday(now, zone);
  if (result != 0 || clock_gettime(CLOCK_REALTIME, &precise) != 0) return result;
  now->tv_sec = precise.tv_sec;
  now->tv_usec = precise.tv_nsec / 1000;
  return result;
}
