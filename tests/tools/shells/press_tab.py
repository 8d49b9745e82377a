"""Types command lines into a shell on a terminal, and checks the words that result. No completed command runs.

usage: press_tab.py SHELL PROGRAM    PROGRAM is the example `web_shop`
"""
import os
import pathlib
import pty
import re
import select
import sys
import tempfile

SHELLS = {
    "bash": (["--norc"], "source <(shop completions bash)"),
    "zsh": (["-f"], "bindkey -e; autoload compinit; compinit -u; source <(shop completions zsh)"),
    "fish": (["--no-config"], "shop completions fish | source"),
}
BACK, START = "\x02", "\x01"
CASES = {
    "shop pl\tmo\t": "plan|monitor",
    "~/bin/shop explain mo\t": "explain|monitor",
    "shop apply --lim\tap\t2": "apply|--limit|app-2",
    "shop apply --limit=db,mo\t": "apply|--limit=db,monitor",
    "shop plan role=sh\t": "plan|role=shop-server",
    "shop plan --limit 'role=base and not mo\t": "plan|--limit|role=base and not monitor",
    "shop --set a=ü plan mo -v" + BACK * 3 + "\t": "--set|a=ü|plan|monitor|-v",
    "shop imp\tans\tmy\t": "import|ansible|my hosts",
    "shop check --format j\t": "check|--format|json",
}


def expect(terminal, pattern):
    text = b""
    while not (found := re.search(pattern, text)):
        if not select.select([terminal], [], [], 60)[0]:
            sys.exit(f"timed out after {text!r}")
        text += os.read(terminal, 4096)
    return found


def main(shell, program, home):
    (home / "bin").mkdir()
    (home / "bin/shop").symlink_to(program)
    (home / "my hosts").touch()
    (home / "bin/words").write_text('#!/bin/sh\nshift\nIFS="|"\necho "<<$*>>"\n')
    (home / "bin/words").chmod(0o755)
    # Without this directory, fish would convert all manual pages in the background.
    (home / ".local/share/fish/generated_completions").mkdir(parents=True)
    options, setup = SHELLS[shell]
    child, terminal = pty.fork()
    if child == 0:
        os.chdir(home)
        environment = {"HOME": home, "PATH": f"{home}/bin:/usr/bin:/bin", "TERM": "xterm", "LANG": "C.UTF-8"}
        os.execvpe(shell, [shell, *options], environment)
    try:
        os.write(terminal, f"{setup}; words shop ready\n".encode())
        expect(terminal, b"<<ready>>")
        for keys, expected in CASES.items():
            os.write(terminal, f"{keys}{START}words \n".encode())
            words = expect(terminal, b"<<(.*)>>")[1].decode()
            if words != expected:
                sys.exit(f"{shell}: {keys!r} gives {words}, expected {expected}")
    finally:
        os.close(terminal)
        os.waitpid(child, 0)


with tempfile.TemporaryDirectory() as directory:
    main(sys.argv[1], os.path.abspath(sys.argv[2]), pathlib.Path(directory))
