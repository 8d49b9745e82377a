/* A faulty agent. It crashes in each command COMMAND for which /run/crash-COMMAND exists, and hangs likewise for
 * /run/hang-COMMAND. Otherwise it starts the real agent. It is no script, because `--agent` accepts only
 * executables. */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static int has_fault(const char *fault, const char *command) {
    char trigger[100];
    snprintf(trigger, sizeof trigger, "/run/%s-%s", fault, command);
    return access(trigger, F_OK) == 0;
}

int main(int count, char **words) {
    if (count == 3 && strcmp(words[1], "--pull-client") == 0) {
        if (has_fault("crash", words[2])) raise(SIGKILL);
        if (has_fault("hang", words[2])) pause();
    }
    execv("/mnt/share/agent", words);
    return 127;
}
