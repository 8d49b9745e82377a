      - run: cargo run -- check --deny-warnings
      # HEAD merges the pull request, so HEAD~1 is the target branch.
      # To reject restarts and removals, add `--fail-on restart,removal`.
      - name: Show the changes on hosts
        if: github.event_name == 'pull_request'
        run: cargo run -- diff --against HEAD~1 --as markdown >> "$GITHUB_STEP_SUMMARY"
