# Stand-ins for what the commands of the manual reach other machines with. A host is a folder of $HOSTS, a service a process
# that its unit file there describes. What npm installs is the build that $PACKAGE names.

ssh() {
  local host=${1#*@}
  shift
  (cd "$HOSTS/$host" && HOST=$PWD bash -euo pipefail -c "${*//\/opt\//opt/}")
}

scp() {
  local to=${!#}
  local host=${to%%:*} path=${to#*:}
  cp "${@:1:$#-1}" "$HOSTS/${host#*@}/${path#/}"
}

npm() {
  case $1 in
    pack) echo "$PACKAGE" > "kvorum-$(node -p "require('$PACKAGE/package.json').version").tgz" ;;
    install) mkdir -p node_modules && ln -sfn "$(cat "$2")" node_modules/kvorum ;;
  esac
}

systemctl() {
  local unit=$HOST/$2.service pid=$HOST/$2.pid
  case $1 in
    start)
      local command
      command=$(sed -n "s#^ExecStart=/usr/bin/node /opt/#node $HOST/opt/#p" "$unit")
      (cd "$HOST" && exec $command > /dev/null 2>> "$2.log" < /dev/null) &
      echo $! > "$pid"
      ;;
    stop | kill)
      kill -s "$([ "$1" = stop ] && echo TERM || echo KILL)" "$(cat "$pid")"
      # A process that has ended may wait for its parent, which is not this shell.
      while grep -qs '^State:.[^Z]' "/proc/$(cat "$pid")/status"; do sleep 0.05; done
      rm "$pid"
      ;;
    restart) systemctl stop "$2" && systemctl start "$2" ;;
  esac
}

export -f ssh scp npm systemctl
