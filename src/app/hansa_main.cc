#include "app/all_extensions.h"
#include "app/command_line.h"

int main(int argc, char** argv) {
  return hansa::cli::run_command_line(argc, argv, hansa::server::all_extensions());
}
