// Software bills of materials, stored as referrers of their images in the form that zot gives them.
#pragma once

#include <string>

#include "extensions/scan/ports.h"
#include "extensions/scan/settings/settings.h"

namespace hansa::scan {

// Returns true if the image has a referrer of this format, also if a client pushed it.
Result<bool> has_sbom(catalog::Snapshot& view, const ImageToScan& image, SbomFormat format);
// Fails with ErrorCode::not_found if the repository no longer has the image.
io::Task<Result<void>> attach_sbom(const Ports& ports, ImageToScan image, SbomFormat format, std::string document);

}  // namespace hansa::scan
