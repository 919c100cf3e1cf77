#include "base/mutant.h"

#ifdef HANSA_MUTANTS

#include <cstdio>
#include <cstdlib>
#include <optional>
#include <string_view>

namespace hansa {
namespace {

std::optional<Mutant> read_environment() {
  const char* value = std::getenv("HANSA_MUTANT");
  if (value == nullptr || *value == '\0') return std::nullopt;
  const std::string_view wanted = value;
#define HANSA_MUTANT(name, command, seeds, description) \
  if (wanted == #name) return Mutant::name;
#include "base/mutant_list.h"
#undef HANSA_MUTANT
  std::fprintf(stderr, "hansa: unknown mutant '%s' in HANSA_MUTANT; see src/base/mutant_list.h\n", value);
  std::abort();
}

// Read at startup, so that an unknown name aborts even if the run never reaches a switch.
const std::optional<Mutant> selected = read_environment();

}  // namespace

bool mutant(Mutant which) {
  return selected == which;
}

}  // namespace hansa

#endif
