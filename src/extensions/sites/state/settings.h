// Compares the settings that decide who may read and what is kept. Each site reads them from its own files, so a
// standby with other settings may serve a private image, or remove tags after its promotion.
// setup/compared_settings.h selects the settings. All functions are pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/result.h"

namespace hansa::sites {

// Maps the name of a setting to its value or a fingerprint of it. A setting that does not apply is absent.
using ComparedSettings = std::map<std::string, std::string>;

// In the result of `hansa sites compare`, this text precedes the name of a setting.
inline constexpr const char* setting_label = "setting ";

// The operator's choice for an operation between sites whose settings differ.
enum class DifferentSettings : bool { refuse, allow };

// Returns the sorted names of the settings that differ.
std::vector<std::string> differing_settings(ComparedSettings own, const ComparedSettings& other);
// Fails with ErrorCode::wrong_state and lists `differing`, unless it is empty or the operator allows differences.
Result<void> check_settings(const std::vector<std::string>& differing, DifferentSettings choice);

}  // namespace hansa::sites
