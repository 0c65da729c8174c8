# npm runs this after `npm ci`, before `npm pack`, where another project installs this repository, and before each `npx kvorum`.
# For `npx`, asking find whether the program's sources have changed is much quicker than starting Node.js to ask build.mjs.
if [ "${npm_command-}" = exec ] && [ -f dist/.sources ] &&
  [ -z "$(find src native-like package.json -newer dist/.sources 2>&1)" ]; then
  exit 0
fi
exec node scripts/build.mjs --prepare
