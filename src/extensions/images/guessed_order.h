// Shows an owner what retention would remove by a guessed order of pushes, and stores the confirmation (ADR 117).
//
// Thread safety: the function keeps no state. Its reference parameters must outlive the task.
#pragma once

#include <string>

#include "base/json.h"
#include "catalog/catalog.h"
#include "extensions/images/answers.h"
#include "registry/maintenance/options.h"

namespace hansa::images {

inline constexpr std::size_t max_previewed_guesses = 1000;  // In each list of the answer, which also has the totals.

// Returns a preview, which has a code. If `confirmed_code` is not empty, it also confirms all guessed times in the
// repository. It checks no rights. Fails with ErrorCode::wrong_state if the preview now has another code, with
// ErrorCode::not_found without the repository, and like maintenance::expiring_tags().
io::Task<Result<answers::PushOrder>> review_guessed_order(catalog::Catalog& catalog,
                                                          const maintenance::Options& options, oci::RepositoryName name,
                                                          std::string confirmed_code);

}  // namespace hansa::images
