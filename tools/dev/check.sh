# shellcheck shell=bash
# Formats the sources, and runs the static checks.

format_files() { find src sim tests bench -name '*.h' -o -name '*.cc' 2>/dev/null; }

install_linters() {
  need "the checks" "${CHECK_PACKAGES[@]}"
  install_pytest
  python_environment mypy tests/tools/mypy/requirements.txt
  need_node
  install_npm_packages oxlint oxlint
  [ -d "$CLIENTS/oxlint" ] || die "the checks need oxlint"
}

# clang's tools need the headers of the libraries and of etcd's generated client (tools/clang_sources.py).
need_headers() { build quick hansa_etcd_headers; }

check() {
  install_linters
  need_headers
  local failed=0 job jobs=()
  format_files | xargs -r clang-format-22 --dry-run -Werror &
  jobs+=($!)
  python3 tools/lint.py &
  jobs+=($!)
  python3 tools/check_new_files.py cpp python &
  jobs+=($!)
  python3 tools/check_modules.py || failed=1
  python3 tools/check_awaits.py || failed=1
  run_ruff format --quiet --diff || failed=1
  run_ruff check --quiet || failed=1
  ui_script check || failed=1
  # oxlint reads the types of the packages that ui_script has installed.
  python3 tools/check_new_files.py typescript || failed=1
  for job in "${jobs[@]}"; do wait "$job" || failed=1; done
  return $failed
}

tidy() {
  [ $# -eq 0 ] || die "usage: ./dev tidy"
  need "the checks" "${CHECK_PACKAGES[@]}"
  need_headers
  python3 tools/check_new_files.py cpp
}

format() {
  need "formatting" "${CHECK_PACKAGES[@]}"
  install_pytest
  format_files | xargs -r clang-format-22 -i
  run_ruff check --quiet --select I --fix
  run_ruff format --quiet
  ui_script format
}
