#include "host/cli/progress_bar.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "host/cli/output.h"

namespace hansa::cli {
namespace {

constexpr std::size_t bar_width = 24;
constexpr std::size_t default_terminal_columns = 80;
constexpr unsigned updates_per_plain_line = 50;

}  // namespace

std::string format_bar(double fraction) {
  const auto filled = static_cast<std::size_t>(std::clamp(fraction, 0.0, 1.0) * bar_width);
  return "[" + std::string(filled, '#') + std::string(bar_width - filled, '-') + "] ";
}

std::string format_bar_line(double fraction, const std::string& text, std::size_t columns) {
  return (format_bar(fraction) + text).substr(0, columns - 1);
}

void ProgressBar::show(double fraction, const std::string& text) {
  if (::isatty(STDERR_FILENO) != 1) {
    if (++updates_ % updates_per_plain_line == 0) print_note(text);
    return;
  }
  winsize window{};
  const bool known = ::ioctl(STDERR_FILENO, TIOCGWINSZ, &window) == 0 && window.ws_col > 0;
  const std::size_t columns = known ? window.ws_col : default_terminal_columns;
  std::fprintf(stderr, "\r%s\033[K", format_bar_line(fraction, printable(text), columns).c_str());
  shown_ = true;
}

void ProgressBar::clear() {
  if (std::exchange(shown_, false)) std::fputs("\r\033[K", stderr);
}

}  // namespace hansa::cli
