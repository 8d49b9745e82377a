#!/bin/bash
# Runs shellcheck and ruff on the scripts of a repository, and mypy on the Python outside of `tests`. Skips the paths in
# `.ci/unlinted.txt`. Run it in the root of the repository; `.ci/run` installs the three programs.
set -euo pipefail

mapfile -t unlinted < <(sed -e '/^#/d' -e '/^$/d' -e 's/^/:(exclude)/' .ci/unlinted.txt)
shell=() python=() typed=()
while IFS= read -r -d '' file; do
    [ -f "$file" ] || continue
    first_line=''
    IFS= read -r -n 80 first_line <"$file" || true

    if [[ $file == *.py || $first_line == '#!'*python* ]]; then
        python+=("$file")
        [[ /$file == */tests/* ]] || typed+=("$file")
    elif [[ $file == *.sh || $first_line =~ ^#!.*[/\ ](ba|da)?sh($|\ ) ]]; then
        shell+=("$file")
    fi
done < <(git ls-files -z --cached --others --exclude-standard -- . "${unlinted[@]}")
# Without this line, a failure of Git would look like a repository without scripts.
wait $!

status=0
((${#shell[@]} == 0)) || shellcheck --external-sources -- "${shell[@]}" || status=1
((${#python[@]} == 0)) || ruff check --no-cache -- "${python[@]}" || status=1
for file in "${typed[@]}"; do mypy --strict --cache-dir /dev/null "$file" || status=1; done
echo "linted ${#shell[@]} shell scripts and ${#python[@]} Python files"
exit $status
