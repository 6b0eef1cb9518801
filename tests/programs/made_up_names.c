/*
 * Preloaded: a name server for tests. All its addresses are loopback.
 *
 *      two.test        127.0.0.2, and then 127.0.0.1
 *      locking.test    127.0.0.1, after 50 ms with a lock held, as glibc holds one
 *      late.test       127.0.0.1, once the process has read a byte from its standard input
 *
 * The last two first write a dot to standard output.
 */
#include <dlfcn.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>

typedef int lookup(const char *name, const char *service, const struct addrinfo *hints,
                   struct addrinfo **out);

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                struct addrinfo **out)
{
    lookup *real = (lookup *)dlsym(RTLD_NEXT, "getaddrinfo");
    if (name == NULL || strstr(name, ".test") == NULL || (hints->ai_flags & AI_NUMERICHOST) != 0) {
        return real(name, service, hints, out);
    }
    if (strcmp(name, "two.test") == 0) {
        const int failed = real("127.0.0.2", service, hints, out);
        return failed != 0 ? failed : real("127.0.0.1", service, hints, &(*out)->ai_next);
    }
    char byte = '.';
    if (strcmp(name, "locking.test") == 0) {
        pthread_mutex_lock(&lock);
        (void)!write(STDOUT_FILENO, &byte, 1);
        (void)poll(NULL, 0, 50);
        pthread_mutex_unlock(&lock);
    } else {
        (void)!write(STDOUT_FILENO, &byte, 1);
        (void)!read(STDIN_FILENO, &byte, 1);
    }
    return real("127.0.0.1", service, hints, out);
}
