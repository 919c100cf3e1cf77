// Mutants: deliberate bugs that the simulator or a test must detect. They are listed in base/mutant_list.h.
// They exist only in builds that define HANSA_MUTANTS; in all other builds mutant() is a constant false.
#pragma once

#include <cstdint>

namespace hansa {

enum class Mutant : std::uint8_t {
#define HANSA_MUTANT(name, command, seeds, description) name,
#include "base/mutant_list.h"
#undef HANSA_MUTANT
};

#ifdef HANSA_MUTANTS
// True for the one mutant that the environment variable HANSA_MUTANT names. An unknown name aborts the process.
bool mutant(Mutant which);
#else
constexpr bool mutant(Mutant /*which*/) {
  return false;
}
#endif

}  // namespace hansa
