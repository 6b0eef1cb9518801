/*
 * Uses a cluster of which only one address can be reached, such as a tunnel or a load balancer.
 *
 *      ssh -N -L 7001:cache-1.example:7001 bastion.example &
 *      one_address 127.0.0.1:7001
 */
#include <stdio.h>
#include <torc/torc.h>

int main(int argc, char **argv)
{
    struct torc_options options = {.seeds = argc > 1 ? argv[1] : "127.0.0.1:7001"};
    struct torc_security security = {.seed_only = 1};
    struct torc *torc;
    int64_t visits = 0;
    int error = torc_connect_secure(&options, &security, &torc);
    if (error == 0) {
        error = torc_incr(torc, torc_text("visits"), &visits);
    }
    if (error == 0) {
        printf("visits is %lld\n", (long long)visits);
    } else {
        fprintf(stderr, "one_address: %s\n", torc_error(torc));
    }
    torc_close(torc);
    return error != 0;
}
