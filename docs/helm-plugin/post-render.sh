# `eigenx-tee release prepare -` as a post-renderer of Helm 4.
# Helm discards a plugin's standard error, so findings go to a file or to the terminal.
if [ -n "${EIGENX_TEE_HELM_LOG:-}" ]; then
  exec 2>>"$EIGENX_TEE_HELM_LOG"
elif (exec 2>/dev/tty); then
  exec 2>/dev/tty
fi
exec eigenx-tee release prepare - "$@"
