package module

const pageSize = 4096
