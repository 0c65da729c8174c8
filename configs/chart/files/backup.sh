# Older backups are deleted only after the new one is verified. A killed job leaves its files in .partial.
mkdir -p "$DIRECTORY"
cd "$DIRECTORY"
rm -rf .partial
mkdir .partial
file="$(date -u +%Y%m%dT%H%M%SZ).backup"
kvorum backup ".partial/$file"
kvorum restore ".partial/$file" --verify
mv ".partial/$file" .
rmdir .partial
sync .
printf '%s\n' [0-9]*T*Z.backup | head -n "-$KEEP" | xargs -r rm
ls -l
