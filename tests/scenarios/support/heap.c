/* Reports how many bytes a process has allocated: preloaded, with the path of a Unix socket in HEAP_SOCKET. Each connection
   gets the number. Unlike resident memory, it does not depend on what the process has freed before. */
#include <malloc.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static void *report(void *name) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(address.sun_path, sizeof address.sun_path, "%s", (char *)name);
    int listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 1)) return NULL;
    for (;;) {
        int connection = accept(listener, NULL, NULL);
        struct mallinfo2 heap = mallinfo2();
        dprintf(connection, "%zu", heap.uordblks + heap.hblkhd);
        close(connection);
    }
}

__attribute__((constructor)) static void start(void) {
    pthread_t thread;
    char *name = getenv("HEAP_SOCKET");
    if (name) pthread_create(&thread, NULL, report, name);
}
