/* Preloaded, kills a process just before its Nth change of a file or fsync, where N is CRASH_AT. With CRASH_TORN,
   only writes count, and the first half of the last one reaches the file. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

static bool is_last(void) {
    static atomic_int count;
    return ++count == atoi(getenv("CRASH_AT"));
}

static bool is_last_write(int file) {
    struct stat about;
    return file > STDERR_FILENO && fstat(file, &about) == 0 && S_ISREG(about.st_mode) && is_last();
}

static void step(void) {
    if (!getenv("CRASH_TORN") && is_last()) raise(SIGKILL);
}

ssize_t write(int file, const void *bytes, size_t size) {
    if (!is_last_write(file)) return REAL(write)(file, bytes, size);
    if (getenv("CRASH_TORN")) REAL(write)(file, bytes, size / 2);
    return raise(SIGKILL);
}

ssize_t pwrite64(int file, const void *bytes, size_t size, off64_t offset) {
    if (!is_last_write(file)) return REAL(pwrite64)(file, bytes, size, offset);
    if (getenv("CRASH_TORN")) REAL(pwrite64)(file, bytes, size / 2, offset);
    return raise(SIGKILL);
}

int fsync(int file) {
    step();
    return REAL(fsync)(file);
}

int ftruncate64(int file, off64_t size) {
    step();
    return REAL(ftruncate64)(file, size);
}

int unlink(const char *path) {
    step();
    return REAL(unlink)(path);
}

int rename(const char *from, const char *to) {
    step();
    return REAL(rename)(from, to);
}
