package module

func wrong() string { return Size }
