#include "app/cli/commands.h"

int main(int argc, char** argv) {
  return hansa::cli::run_command_line(argc, argv);
}
