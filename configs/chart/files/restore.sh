cd "$DIRECTORY"
ls -l
[ "$#" -gt 0 ] || set -- "$(printf '%s\n' [0-9]*T*Z.backup | tail -n 1)"
exec kvorum restore "$@"
