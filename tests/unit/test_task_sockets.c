/* SPDX-License-Identifier: Apache-2.0
 * Gives real sockets to a child process. The test plays the shim. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <netinet/in.h>
#include <signal.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/host/task_sockets.h"
#include "agent/task/socket_tables.h"

/* The child inherits the socket unless `type` has SOCK_CLOEXEC. */
static bool child_may_listen(int family, int type, bool listens) {
    const struct sockaddr_in address = {.sin_family = (sa_family_t)family, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    char *words[] = {(char *)"sh", (char *)"-c", (char *)"kill -STOP $$", NULL};
    int fd = socket(family, type, 0);
    pid_t child;
    /* The kernel chooses the port, or the abstract name. */
    assert_int_equal(
        bind(fd, (const struct sockaddr *)&address, family == AF_UNIX ? sizeof(sa_family_t) : sizeof address), 0);
    if (listens) assert_int_equal(listen(fd, 1), 0);
    assert_int_equal(posix_spawnp(&child, "sh", NULL, NULL, words, environ), 0);
    assert_int_equal(waitpid(child, NULL, WUNTRACED), child);
    enum task_sockets result = task_sockets_examine(getpid());
    assert_int_equal(kill(child, SIGKILL), 0);
    assert_int_equal(waitpid(child, NULL, 0), child);
    (void)close(fd);
    assert_int_not_equal(result, SOCKETS_NO_PROCESS);
    assert_int_equal(task_sockets_examine(getpid()), SOCKETS_NO_PROCESS);
    return result == SOCKETS_MAY_LISTEN;
}

static void only_the_listening_sockets_of_the_task_count(void **state) {
    (void)state;
    assert_true(child_may_listen(AF_INET, SOCK_STREAM, true));
    assert_true(child_may_listen(AF_UNIX, SOCK_STREAM, true));
    assert_true(child_may_listen(AF_UNIX, SOCK_DGRAM, false));
    assert_false(child_may_listen(AF_INET, SOCK_STREAM, false));
    assert_false(child_may_listen(AF_UNIX, SOCK_STREAM, false));
    assert_false(child_may_listen(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, true));
}

#define UDP_LINE(port) " 12: 00000000:" port " 00000000:0000 07 00000000:00000000 00:00000000 00000000 0 0 4711 2 0 0"

static void a_dns_client_is_not_a_udp_server(void **state) {
    (void)state;
    assert_int_equal(socket_table_listener(SOCKETS_UDP, UDP_LINE("0035")), 4711);
    assert_int_equal(socket_table_listener(SOCKETS_UDP, UDP_LINE("C001")), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_the_listening_sockets_of_the_task_count),
                                       cmocka_unit_test(a_dns_client_is_not_a_udp_server)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
