package budget

const (
	// reservationStep is the unit in which a Reservation grows.
	reservationStep = 16 << 10
	// reservationSlack is how much a Reservation may hold beyond its size.
	reservationSlack = 256 << 10
)

// Reservation is the part of an account that covers memory whose size changes often, such as the buffer for a row. Most changes
// do not reach the account. The zero value has no limit. Only one goroutine may use it.
type Reservation struct {
	account *Account
	held    int64
}

// NewReservation returns an empty Reservation in an account.
func NewReservation(a *Account) Reservation { return Reservation{account: a} }

// Resize makes the reservation cover size bytes. It returns any error from Account.Charge. Shrinking never fails.
func (r *Reservation) Resize(what string, size int) error {
	if spare := r.held - int64(size); spare >= 0 && spare <= reservationSlack {
		return nil
	}

	return r.resize(what, int64(size))
}

// Grow is like Resize, but never shrinks. It suits a buffer that keeps its capacity.
func (r *Reservation) Grow(what string, size int) error {
	if int64(size) <= r.held {
		return nil
	}

	return r.resize(what, int64(size))
}

// Release gives back all that the reservation holds.
func (r *Reservation) Release() {
	r.account.Release(r.held)
	r.held = 0
}

func (r *Reservation) resize(what string, size int64) error {
	size = (size + reservationStep - 1) / reservationStep * reservationStep
	if err := r.account.Charge(what, size-r.held); err != nil {
		return err
	}

	r.account.Release(r.held - size)
	r.held = size
	return nil
}
