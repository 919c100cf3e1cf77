#include "cli/commands.h"

int main(int argc, char** argv) {
  return hansa::server::run_command_line(argc, argv);
}
