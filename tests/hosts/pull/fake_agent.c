/* A faulty agent. It crashes in each command COMMAND for which /run/crash-COMMAND exists, and otherwise starts the real
 * agent. It is no script, because `--agent` accepts only executables. */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int main(int count, char **words) {
    char trigger[100];
    snprintf(trigger, sizeof trigger, "/run/crash-%s", words[count - 1]);
    if (count == 3 && strcmp(words[1], "--pull-client") == 0 && access(trigger, F_OK) == 0) raise(SIGKILL);
    execv("/mnt/share/agent", words);
    return 127;
}
