# The replica has the name of its pod, until members.mjs finds that id retired and stores another on the volume.
cd "$(dirname "$0")"
id="$POD_NAME"
if [ -s "$KVORUM_DATA_DIR/replica-id" ]; then id="$(cat "$KVORUM_DATA_DIR/replica-id")"; fi
if [ -e "$KVORUM_DATA_DIR/RECOVER" ]; then
  # A refusal, as on an empty volume, must not keep the pod from starting, or linger until a later start.
  kvorum recover --yes "$KVORUM_DATA_DIR/$id" || true
  rm "$KVORUM_DATA_DIR/RECOVER"
  sync "$KVORUM_DATA_DIR"
fi
sed "s/ id: $POD_NAME\$/ id: $id/" topology.yaml > ../run/topology.yaml
REPLICA_ID="$id" REPLICA_PID="$$" node members.mjs join &
[ "$id" = "$POD_NAME" ] || set -- --join
exec kvorum start ../run/topology.yaml --replica "$id" "$@"
