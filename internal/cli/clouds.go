package cli

// The command has the stores of all clouds. A program that embeds the broker links none of their libraries.
import (
	_ "github.com/klamm/klamm/internal/storage/objectstore/azure"  // registers its store
	_ "github.com/klamm/klamm/internal/storage/objectstore/google" // registers its store
)
