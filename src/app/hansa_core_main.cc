// The program without any extension. It is not installed; it shows that the core needs none.
#include "app/command_line.h"

int main(int argc, char** argv) {
  return hansa::cli::run_command_line(argc, argv, {});
}
