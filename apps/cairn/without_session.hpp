#pragma once
// What the commands that copy records share with the other commands.

#include "apps/cairn/cluster/removal.hpp"
