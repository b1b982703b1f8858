/* Preloaded into a node, delays each sync to disk by SLOW_SYNC_MS milliseconds. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

static void delay(void) {
    const char *milliseconds = getenv("SLOW_SYNC_MS");
    if (milliseconds) usleep(1000 * atoi(milliseconds));
}

int fsync(int file) {
    delay();
    return ((int (*)(int))dlsym(RTLD_NEXT, "fsync"))(file);
}

int fdatasync(int file) {
    delay();
    return ((int (*)(int))dlsym(RTLD_NEXT, "fdatasync"))(file);
}

int sync_file_range(int file, off_t offset, off_t size, unsigned flags) {
    delay();
    return ((int (*)(int, off_t, off_t, unsigned))dlsym(RTLD_NEXT, "sync_file_range"))(
        file, offset, size, flags);
}
