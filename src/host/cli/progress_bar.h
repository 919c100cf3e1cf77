// ProgressBar shows the progress of a command on standard error. On a terminal it rewrites one line. Elsewhere it
// prints a plain line for every fiftieth update, which is about one in ten seconds.
//
// Thread safety: use it on the main thread.
#pragma once

#include <cstddef>
#include <string>

namespace hansa::cli {

// Returns text such as "[######------------------] " for a fraction between 0 and 1.
std::string format_bar(double fraction);
// Puts a bar before `text`, and keeps the result shorter than `columns`, so that a terminal does not wrap it.
std::string format_bar_line(double fraction, const std::string& text, std::size_t columns);

class ProgressBar {
 public:
  ProgressBar() = default;
  ProgressBar(const ProgressBar&) = delete;
  ProgressBar& operator=(const ProgressBar&) = delete;
  ~ProgressBar() { clear(); }

  void show(double fraction, const std::string& text);
  // Removes the bar, so that other output can follow.
  void clear();

 private:
  bool shown_ = false;
  unsigned updates_ = 0;
};

}  // namespace hansa::cli
